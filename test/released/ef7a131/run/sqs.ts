/** From an order to its invoice, over a FIFO queue of Amazon SQS. */
// #region parts
import { SQS } from '@aws-sdk/client-sqs'
// #endregion
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
// #region parts
import { sqs, sqsQueue } from 'effectively-once/sqs'
// #endregion
import pg from 'pg'

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query('create table if not exists invoices (order_id text)')
// #region parts

// For a local moto. On AWS, write new SQS().
const client = new SQS({
  endpoint: process.env.SQS_ENDPOINT ?? 'http://127.0.0.1:5000',
  region: 'eu-west-1',
  credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
})
const queue = { QueueName: 'billing.fifo', Attributes: { FifoQueue: 'true' } }
const { QueueUrl: queueUrl = '' } = await client.createQueue(queue)

const relay = once.relay({ broker: sqs(client, { queueUrl }) })
const consumer = once.consumer({
  name: 'billing',
  source: sqsQueue(client, queueUrl),
  handle: async ({ tx, message }) => {
    const { orderId } = message.body as { orderId: string }
    await tx.query('insert into invoices values ($1)', [orderId])
  },
})
await Promise.all([relay.start(), consumer.start()])
// #endregion

await once.transaction({ scope: 'orders', key: 'k-1', payload: null }, async ({ outbox }) => {
  await outbox.add({ topic: 'order.created.v1', orderingKey: 'o-7', payload: { orderId: 'o-7' } })
})

while ((await pool.query('select from invoices')).rowCount === 0) {
  await new Promise((resolve) => setTimeout(resolve, 50))
}
console.log((await pool.query('select * from invoices')).rows)
await once.close()
client.destroy()
await pool.end()

// Output:
// [ { order_id: 'o-7' } ]
