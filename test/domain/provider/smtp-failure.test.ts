import { once as event } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import nodemailer from 'nodemailer'
import { expect, onTestFinished, test } from 'vitest'
import { classifyFailure, providers } from '../../../src/domain/provider/index.ts'

const MAIL = { from: 'shop@example.com', to: 'ann@example.com', text: 'Hello' }
const SUBMISSION = 'STOREDRV.Submission.Exception'

/** How the failure of the real client is read. The server gives `reply` to the content. */
async function kindOf(mail: object, reply = '250 ok', options: object = {}): Promise<string> {
  const server = createServer((socket) => {
    let content: string | undefined
    socket.on('error', () => {}).write('220 ready\r\n')
    socket.on('data', (bytes) => {
      const line = String(bytes)
      if (content !== undefined) {
        content += line
        if (content.endsWith('\r\n.\r\n')) socket.write(`${reply}\r\n`)
      } else if (line.startsWith('DATA')) {
        content = ''
        socket.write('354 go on\r\n')
      } else socket.write(line.startsWith('EHLO') ? '250-here\r\n250 AUTH PLAIN\r\n' : '250 ok\r\n')
    })
  })
  await event(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  const transport = nodemailer.createTransport({
    host: '127.0.0.1',
    port: (server.address() as AddressInfo).port,
    ...options,
  })
  return await transport.sendMail({ ...MAIL, ...mail }).then(
    () => 'sent',
    (error: unknown) => classifyFailure(providers.generic, error).kind,
  )
}

test.for([
  ['a mistyped address', { to: 'ann at example' }, {}, 'refused'],
  ['an empty address', { to: '' }, {}, 'refused'],
  ['a missing password', {}, { auth: { user: 'shop' } }, 'transient'],
  ['a missing attachment', { attachments: [{ path: 'no-such-invoice.pdf' }] }, {}, 'transient'],
] as const)("Nodemailer's own error for %s leaves no doubt", async ([, mail, options, kind]) => {
  expect(await kindOf(mail, undefined, options)).toBe(kind)
})

test.for([
  [`554 5.2.2 mailbox full; ${SUBMISSION}:QuotaExceededException`, 'transient'],
  [
    `554 5.2.252 SendAsDenied; a@example.com not allowed to send as b@example.com; ${SUBMISSION}:SendAsDeniedException`,
    'transient',
  ],
  [`554 5.2.0 ${SUBMISSION}:InvalidRecipientsException`, 'refused'],
  [`554 5.2.270 Message size exceeds the maximum; ${SUBMISSION}:MessageSubmissionExceededException`, 'refused'],
  ['552 5.2.2 mailbox full', 'refused'],
] as const)('the reply "%s" is %s', async ([reply, kind]) => {
  expect(await kindOf({}, reply)).toBe(kind)
})
