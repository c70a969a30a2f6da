/** The job does not wait for the slow mail server: if sending fails, the job has succeeded already and never comes again. */
import { defineDrill } from 'effectively-once/testing'
import { createTransport } from 'nodemailer'
import { startMailbox } from './mailbox.ts'

export default defineDrill({
  provider: startMailbox,
  start({ providerUrl }) {
    const mailer = createTransport(providerUrl, { from: 'shop@example.com' })
    return async ({ orderId, to }: { orderId: string; to: string }) => {
      const messageId = `<receipt.${orderId}@example.com>`
      mailer
        .sendMail({ to, messageId, subject: `Your receipt for ${orderId}`, text: 'Thank you!' })
        .catch(console.error)
    }
  },
  deliver: { job: { orderId: 'order-1', to: 'anna@example.com' } },
  effects: ({ provider }) => provider.count(),
})
