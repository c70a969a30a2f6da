/**
 * The job fails with its mail, and is repeated. SMTP has no key: if the server's answer is lost, a copy is sent. It has
 * the same Message-ID, so a mailbox can drop it, but not every mailbox does.
 */
import { defineDrill } from 'effectively-once/testing'
import { createTransport } from 'nodemailer'
import { startMailbox } from './mailbox.ts'

export default defineDrill({
  provider: startMailbox,
  start({ providerUrl }) {
    const mailer = createTransport(providerUrl, { from: 'shop@example.com' })
    return async ({ orderId, to }: { orderId: string; to: string }) => {
      const messageId = `<receipt.${orderId}@example.com>`
      await mailer.sendMail({ to, messageId, subject: `Your receipt for ${orderId}`, text: 'Thank you!' })
    }
  },
  deliver: { job: { orderId: 'order-1', to: 'anna@example.com' } },
  effects: ({ provider }) => provider.count(),
})
