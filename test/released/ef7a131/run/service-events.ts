/** Each paid order becomes an event, and another service adds its points once. */
import amqp from 'amqplib'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
import { quorumQueue, rabbitmq, rabbitmqQueue, topicExchange } from 'effectively-once/rabbitmq'
import pg from 'pg'

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool), errorDetails: true })
await once.migrate()
await pool.query(`
  create table if not exists paid_orders (id int primary key);
  create table if not exists points (customer text primary key, total int)`)

const connect = () => amqp.connect(process.env.AMQP_URL ?? 'amqp://127.0.0.1')
const topology = [
  topicExchange('shop'),
  quorumQueue('points', { bindings: [{ exchange: 'shop', pattern: 'order.paid.v1' }] }),
]

// #region relay
const relay = once.relay({ broker: rabbitmq(connect, { exchange: 'shop', topology }) })
// #endregion

// #region consumer
const consumer = once.consumer({
  name: 'points', // never rename it: it names the memory of applied messages
  source: rabbitmqQueue(connect, 'points', { topology }),
  handlers: {
    'order.paid.v1': async ({ tx, message }) => {
      const { customer, cents } = message.body as { customer: string; cents: number }
      const add = `insert into points values ($1, $2)
        on conflict (customer) do update set total = points.total + excluded.total`
      await tx.query(add, [customer, cents / 100])
    },
  },
})
await Promise.all([relay.start(), consumer.start()])
// #endregion

// #region event
const paid = { orderId: 1, customer: 'ada', cents: 4200 }
const operation = { scope: ['shop', 'paid'], key: 'order-1', payload: paid }
await once.transaction(operation, async ({ tx, outbox }) => {
  await tx.query('insert into paid_orders values ($1)', [paid.orderId])
  await outbox.add({ topic: 'order.paid.v1', orderingKey: 'order-1', payload: paid })
})
// #endregion

const points = async () => (await pool.query('select * from points')).rows
while ((await points()).length === 0) await new Promise((resolve) => setTimeout(resolve, 50))
console.log(await points())

await once.close()
await pool.end()

// Output:
// [ { customer: 'ada', total: 42 } ]
