/** A mail server for drills, with as much SMTP as a client needs to send. */
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { createInterface } from 'node:readline'
import type { DrillProvider } from 'effectively-once/testing'

export interface Mailbox extends DrillProvider {
  /** The number of mails. Copies with the same Message-ID count as one. */
  count(): number
}

export async function startMailbox(): Promise<Mailbox> {
  const ids = new Set<string>()
  const sockets = new Set<Socket>()
  const server = createServer((socket) => {
    sockets.add(socket.on('error', () => {}))
    const say = (line: string): void => void socket.write(`${line}\r\n`)
    let mail: string[] | undefined
    const lines = createInterface({ input: socket, crlfDelay: Number.POSITIVE_INFINITY }).on('error', () => {})
    lines.on('line', (line) => {
      if (mail === undefined) {
        if (line === 'DATA') mail = []
        say(line === 'DATA' ? '354 send it' : line === 'QUIT' ? '221 bye' : '250 ok')
      } else if (line === '.') {
        ids.add(mail.find((header) => /^message-id:/i.test(header)) ?? `mail ${ids.size}`)
        mail = undefined
        say('250 stored')
      } else mail.push(line)
    })
    say('220 mailbox ESMTP')
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    url: `smtp://127.0.0.1:${(server.address() as AddressInfo).port}`,
    count: () => ids.size,
    async stop() {
      for (const socket of sockets) socket.destroy()
      await once(server.close(), 'close')
    },
  }
}
