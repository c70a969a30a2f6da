/** From an order in one service to an invoice in another one, over RabbitMQ. */
// #region parts
import amqp from 'amqplib'
// #endregion
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
// #region parts
import { quorumQueue, rabbitmq, rabbitmqQueue, topicExchange } from 'effectively-once/rabbitmq'
// #endregion
import pg from 'pg'

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query('create table if not exists invoices (order_id text)')
// #region parts

const connect = () => amqp.connect(process.env.AMQP_URL ?? 'amqp://127.0.0.1')
const topology = [
  topicExchange('shop'),
  quorumQueue('shop.billing', { bindings: [{ exchange: 'shop', pattern: 'order.created.v1' }] }),
]

const relay = once.relay({ broker: rabbitmq(connect, { exchange: 'shop', topology }) })
const consumer = once.consumer({
  name: 'billing',
  source: rabbitmqQueue(connect, 'shop.billing', { topology }),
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
