/** From an order to an invoice, over the topic `shop` and its subscription `billing`, which requires sessions. */
// #region parts
import { ServiceBusClient } from '@azure/service-bus'
// #endregion
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
// #region parts
import { serviceBus, serviceBusQueue } from 'effectively-once/service-bus'
// #endregion
import pg from 'pg'

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query('create table if not exists invoices (order_id text)')
// #region parts

const client = new ServiceBusClient(process.env.SERVICE_BUS ?? '', { retryOptions: { maxRetries: 0 } })

const relay = once.relay({ broker: serviceBus(client, { entity: 'shop', sessions: true }) })
const consumer = once.consumer({
  name: 'billing',
  source: serviceBusQueue(client, { topic: 'shop', subscription: 'billing', sessions: true }),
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
await Promise.all([client.close(), pool.end()])
// The client cannot cancel its wait for a session, whose timer would keep the process for a minute.
process.exit()

// Output:
// [ { order_id: 'o-7' } ]
