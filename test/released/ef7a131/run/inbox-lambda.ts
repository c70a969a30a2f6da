/** A Lambda function gets one message of SQS twice, and applies it once. */
// #region lambda
import { createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import { sqsLambda } from 'effectively-once/sqs'

const pool = pglite() // a server: new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool), errorDetails: true })
// #endregion
await once.migrate()
await pool.query('create table invoices (order_id text)')
// #region lambda

const inbox = once.inbox({
  name: 'billing',
  async handle({ tx, message }) {
    const { orderId } = message.body as { orderId: string }
    await tx.query('insert into invoices values ($1)', [orderId])
  },
})
export const handler = sqsLambda(inbox)
// Keep this time below the function's time limit.
export const everyMinute = () => inbox.drain({ signal: AbortSignal.timeout(50_000) })
// #endregion

const record = {
  messageId: '5b1f0c52-6a53-4c0e-9d55-0c1f6f3f7a11',
  eventSourceARN: 'arn:aws:sqs:eu-west-1:123456789012:orders',
  body: '{"orderId":"o-7"}',
  messageAttributes: { 'eo-id': { stringValue: 'event-1' } },
}
await handler({ Records: [record] })
await handler({ Records: [record] })
await everyMinute()
console.log((await pool.query('select * from invoices')).rows)
await pool.end()

// Output:
// [ { order_id: 'o-7' } ]
