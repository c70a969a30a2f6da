import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { createInterface } from 'node:readline'

/** A mail server that accepts every mail and counts it. */
export async function mailbox(): Promise<{ url: string; count(): number; stop(): Promise<void> }> {
  let mails = 0
  const server = createServer((socket) => {
    let inMail = false
    socket.write('220 ready\r\n')
    createInterface({ input: socket, crlfDelay: Infinity })
      .on('error', () => {}) // the drill cuts connections
      .on('line', (line) => {
        if (inMail && line !== '.') return
        if (inMail) mails += 1
        inMail = line === 'DATA'
        socket.write(inMail ? '354 go on\r\n' : '250 ok\r\n')
      })
    socket.on('error', () => {})
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    url: `smtp://127.0.0.1:${(server.address() as AddressInfo).port}`,
    count: () => mails,
    stop: async () => void server.close(),
  }
}
