import { defineDrill } from 'effectively-once/testing'
import nodemailer from 'nodemailer'
import { mailbox } from './mailbox.ts'

export default defineDrill({
  provider: mailbox,
  start({ providerUrl }) {
    const transport = nodemailer.createTransport(providerUrl)
    return async ({ to }: { to: string }) => {
      await transport.sendMail({ from: 'shop@example.com', to, subject: 'Welcome', text: 'Hello' })
    }
  },
  deliver: { job: { to: 'ada@example.com' } },
  effects: ({ provider }) => provider.count(),
})
