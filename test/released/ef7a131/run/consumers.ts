/** A sender publishes every message twice. Each is applied once. */
import amqp from 'amqplib'
import { createOnce, unprocessable } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
import { quorumQueue, rabbitmqQueue } from 'effectively-once/rabbitmq'
import pg from 'pg'

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool), errorDetails: true })
await once.migrate()
await pool.query(`
  create table if not exists invoices (order_id text);
  create table if not exists stock (sku text primary key, quantity int)`)

const connect = () => amqp.connect(process.env.AMQP_URL ?? 'amqp://127.0.0.1')

let handled = 0 // tells this example when to end

// #region consumer
const consumer = once.consumer({
  name: 'billing',
  source: rabbitmqQueue(connect, 'billing.inbox', { topology: [quorumQueue('billing.inbox')] }),
  handlers: {
    'order.created.v1': async ({ tx, message, outbox }) => {
      const { orderId, cents } = message.body as { orderId: string; cents: number }
      if (cents < 0) throw unprocessable('a negative amount') // quarantined, not tried again
      await tx.query('insert into invoices values ($1)', [orderId])
      await outbox.add({ topic: 'invoice.created.v1', payload: { orderId } })
    },
    'stock.counted.v1': async ({ tx, message, ifNewer }) => {
      const stock = message.body as { sku: string; version: number; quantity: number }
      if (!(await ifNewer(stock.sku, stock.version))) return // a newer count was applied before
      await tx.query(
        `insert into stock values ($1, $2)
         on conflict (sku) do update set quantity = excluded.quantity`,
        [stock.sku, stock.quantity],
      )
    },
  },
  // #endregion
  onEvent: (event) => {
    if (event.event === 'applied' || event.event === 'duplicate') handled += 1
    if (event.event === 'duplicate') console.log('recognised', event.type)
  },
  // #region consumer
})
await consumer.start()
// #endregion

const connection = await connect()
const channel = await connection.createChannel()
const send = (type: string, messageId: string, body: object) =>
  channel.sendToQueue('billing.inbox', Buffer.from(JSON.stringify(body)), { type, messageId })
for (let time = 1; time <= 2; time += 1) {
  send('order.created.v1', 'a', { orderId: 'o-7', cents: 4200 })
}
send('stock.counted.v1', 'b', { sku: 'hat', version: 42, quantity: 5 })
send('stock.counted.v1', 'c', { sku: 'hat', version: 41, quantity: 9 }) // came late

while (handled < 4) await new Promise((resolve) => setTimeout(resolve, 50))
await consumer.stop()
await connection.close()
console.log((await pool.query('select * from invoices')).rows)
console.log((await pool.query('select * from stock')).rows)
await pool.end()

// Output:
// recognised order.created.v1
// [ { order_id: 'o-7' } ]
// [ { sku: 'hat', quantity: 5 } ]
