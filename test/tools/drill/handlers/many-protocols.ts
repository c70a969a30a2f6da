/** A job that speaks once over a Unix socket, over TLS, over TLS with its own check, and after STARTTLS. */
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import tls from 'node:tls'
import type { DrillFile, DrillProvider } from '../../../../tools/drill/file/format.ts'

const pem = (name: string): string => readFileSync(`test/support/tls/${name}.pem`, 'utf8')
const host = '127.0.0.1'

async function provider(): Promise<DrillProvider & { readonly heard: string[] }> {
  const heard: string[] = []
  const listen = (socket: Socket): Socket =>
    socket
      .on('error', () => {})
      .on('data', (word: Buffer) => {
        heard.push(word.toString())
        socket.write('ok')
      })
  const identity = { cert: pem('cert'), key: pem('key') }
  const folder = mkdtempSync(join(tmpdir(), 'eo-'))
  const path = join(folder, 'socket')
  const unix = createServer(listen).listen(path)
  const secure = tls.createServer({ ...identity, ALPNProtocols: ['other'] }, listen).listen(0, host)
  const upgrading = createServer((socket) => {
    socket.on('error', () => {}).write('ready')
    socket.once('data', () => {
      socket.write('go on')
      listen(new tls.TLSSocket(socket, { ...identity, isServer: true }))
    })
  }).listen(0, host)
  const servers = [unix, secure, upgrading]
  await Promise.all(servers.map((server) => once(server, 'listening')))
  return {
    url: JSON.stringify([path, ...[secure, upgrading].map((server) => (server.address() as AddressInfo).port)]),
    heard,
    async stop() {
      for (const server of servers) server.close()
      rmSync(folder, { recursive: true, force: true })
    },
  }
}

async function say(socket: Socket, word: string): Promise<Socket> {
  socket.write(word)
  await once(socket, 'data')
  return socket
}

const file: DrillFile<Awaited<ReturnType<typeof provider>>> = {
  provider,
  start: ({ providerUrl }) => {
    const [path, securePort, upgradingPort] = JSON.parse(providerUrl) as [string, number, number]
    const ca = pem('cert')
    return async () => {
      await say(connect(path), 'unix')
      await say(tls.connect({ host, port: securePort, ca }), 'tls')
      await say(tls.connect({ host, port: securePort, ca, checkServerIdentity: () => undefined }), 'own')
      const plain = connect(upgradingPort, host)
      await once(plain, 'data')
      await say(tls.connect({ socket: await say(plain, 'STARTTLS'), host, ca }), 'starttls')
    }
  },
  effects: Object.fromEntries(
    ['unix', 'tls', 'own', 'starttls'].map((word) => [
      word,
      ({ provider: { heard } }) => heard.filter((one) => one === word).length,
    ]),
  ),
}

export default file
