/** From an order to an invoice, over the Kafka endpoint of the event hub `orders`. */
import { createOnce } from 'effectively-once'
// #region parts
import { kafka, kafkaTopic } from 'effectively-once/kafka'
// #endregion
import { postgres } from 'effectively-once/postgres'
// #region parts
import { Kafka } from 'kafkajs'
// #endregion
import pg from 'pg'

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query('create table if not exists invoices (order_id text)')
const hub = process.env.HUB ?? 'orders'
// #region parts

const address = process.env.EVENT_HUBS_ADDRESS ?? '' // NAMESPACE.servicebus.windows.net:9093
const client = new Kafka({
  brokers: [address],
  ssl: !address.startsWith('127.0.0.1:'),
  sasl: { mechanism: 'plain', username: '$ConnectionString', password: process.env.EVENT_HUBS ?? '' },
  connectionTimeout: 10_000,
  requestTimeout: 60_000,
})

const relay = once.relay({ broker: kafka(client, { topic: hub }) })
const consumer = once.consumer({
  name: 'billing',
  source: kafkaTopic(client, hub, { group: `${hub}-billing` }),
  handle: async ({ tx, message }) => {
    const { orderId } = message.body as { orderId: string }
    await tx.query('insert into invoices values ($1)', [orderId])
  },
})
await Promise.all([relay.start(), consumer.start()])
// #endregion

await once.transaction({ scope: 'orders', key: 'k-1', payload: null }, async ({ outbox }) => {
  await outbox.add({ topic: 'order.created.v1', payload: { orderId: 'o-7' } })
})

while ((await pool.query('select from invoices')).rowCount === 0) {
  await new Promise((resolve) => setTimeout(resolve, 50))
}
console.log((await pool.query('select * from invoices')).rows)
await once.close()
await pool.end()

// Output:
// [ { order_id: 'o-7' } ]
