/** The gateway between a client and a server of this test, without a handler's process. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { checkedDrill } from '../../../tools/drill/file/validate.ts'
import { openGateway } from '../../../tools/drill/process/gateway.ts'
import { otherRoutes } from '../../../tools/drill/resources/other-routes.ts'
import { openRedisServers } from '../../../tools/drill/resources/redis.ts'
import { commandBytes } from '../../../tools/drill/wire/resp.ts'

const DRILL = { start() {}, effects: 'select 1' }

async function connection() {
  const listener = createServer({ allowHalfOpen: true }).listen(0, '127.0.0.1')
  const [gateway] = await Promise.all([openGateway(), once(listener, 'listening')])
  const steps: string[] = []
  const address = { host: '127.0.0.1', port: (listener.address() as AddressInfo).port }
  const redis = await (await openRedisServers(checkedDrill({ default: DRILL }, 'a.ts'), '')).open()
  // The server is the run's provider, so a Redis is not replaced.
  gateway.lead({
    postgres: address,
    database: '',
    vhost: '/',
    ...otherRoutes(redis, `tcp://127.0.0.1:${address.port}`),
  })
  gateway.decide = ({ kind, label, answer }, side) => {
    if (side === 'after') steps.push(`${kind}:${label} -> ${answer?.text}`)
    return 'pass'
  }
  const client = connect({ host: '127.0.0.1', port: gateway.outgoingPort, allowHalfOpen: true })
  await once(client, 'connect')
  gateway.expect(client.localPort ?? 0, address)
  const [server] = (await once(listener, 'connection')) as [Socket]
  onTestFinished(async () => {
    for (const socket of [client, server]) socket.destroy()
    listener.close()
    await gateway.close()
  })
  return { client, server, steps, gateway }
}

/** Resolves when every byte has arrived. */
async function passes(from: Socket, to: Socket, text: string): Promise<void> {
  from.write(text, 'latin1')
  let arrived = ''
  while (arrived.length < text.length) arrived += ((await once(to, 'data')) as [Buffer])[0].toString('latin1')
  expect(arrived).toBe(text)
}

const EXCHANGE = 'socket:exchange -> answered'

test.each(['PING\r\n', 'P', 'GET key\r\n', 'POST /a HTT', '*', '\x00\x01\xff'])(
  'R48: the bytes %j of an unknown protocol pass at once, and so does their answer',
  async (text) => {
    const { client, server, steps } = await connection()
    await passes(client, server, text)
    await passes(server, client, 'H')
    expect(steps).toEqual([EXCHANGE])
  },
)

test('R48: a server that speaks first is heard, and the size of packets does not change the exchanges', async () => {
  const { client, server, steps } = await connection()
  await passes(server, client, '\x07hello')
  for (const part of ['a', 'b', 'c']) await passes(client, server, part)
  for (const part of ['d', 'e']) await passes(server, client, part)
  expect(steps).toEqual([EXCHANGE])
})

test.each([
  ['client', 'question'],
  ['client', ''],
  ['server', 'question'],
  ['server', ''],
] as const)('R48: a %s that closes its half after %j still receives bytes', async (side, text) => {
  const { client, server } = await connection()
  const [closing, other] = side === 'client' ? [client, server] : [server, client]
  let arrived = ''
  other.on('data', (bytes: Buffer) => {
    arrived += bytes.toString()
  })
  closing.end(text)
  await once(other, 'end')
  expect(arrived).toBe(text)
  await passes(other, closing, 'answer')
})

const UPGRADE = 'GET /live HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n'

test('R48: after an upgrade the frames pass in both directions, also one that comes with the 101', async () => {
  const { client, server, steps } = await connection()
  await passes(client, server, UPGRADE)
  await passes(server, client, 'HTTP/1.1 101 Switching Protocols\r\n\r\n\x81\x02hi')
  await passes(client, server, '\x81\x00')
  await passes(server, client, '\x81\x00')
  expect(steps).toEqual(['http:GET /live -> 101', EXCHANGE])
})

test('R48: after a declined upgrade the connection stays HTTP', async () => {
  const { client, server, steps } = await connection()
  for (const request of [UPGRADE, 'POST /orders HTTP/1.1\r\n\r\n']) {
    await passes(client, server, request)
    await passes(server, client, 'HTTP/1.1 204 No Content\r\n\r\n')
  }
  expect(steps).toEqual(['http:GET /live -> 204', 'http:POST /orders -> 204'])
})

test('R48: of a mail conversation only the mail is a step, and after STARTTLS each exchange is', async () => {
  const { client, server, steps } = await connection()
  await passes(server, client, '220 ready\r\n')
  const talk = [
    ['EHLO me\r\n', '250 ok\r\n'],
    ['NOOP\r\n', '250 ok\r\n'],
    ['DATA\r\n', '354 go on\r\n'],
    ['STARTTLS is a word in this mail\r\n.\r\n', '250 ok\r\n'],
    ['STARTTLS\r\n', '220 go on\r\n'],
    ['\x16\x03\x01', '\x16\x03\x03'],
  ] as const
  for (const [question, answer] of talk) {
    await passes(client, server, question)
    await passes(server, client, answer)
  }
  expect(steps).toEqual(['socket:send mail -> 250', EXCHANGE, EXCHANGE])
})

const command = (text: string): string => commandBytes(text.split(' ')).toString()

test('R48: the second command of a Redis pipeline reaches the server only after the first is answered', async () => {
  const { client, server, gateway } = await connection()
  gateway.decide = (_step, side) => (side === 'after' ? 'reset' : 'pass')
  let arrived = ''
  server.on('data', (bytes: Buffer) => {
    arrived += bytes.toString()
    server.write(':1\r\n')
  })
  client.on('error', () => {}).write(`${command('SETNX lock 1')}${command('EXPIRE lock 9')}`)
  await once(server, 'end')
  expect(arrived).toBe(command('SETNX lock 1'))
})

test('R48: a blocking Redis command ends with its client, although a step waits after it', async () => {
  const { client, server } = await connection()
  await passes(client, server, `${command('BRPOP jobs 0')}${command('GET a')}`)
  client.destroy()
  await expect(once(server, 'end')).resolves.toEqual([])
})
