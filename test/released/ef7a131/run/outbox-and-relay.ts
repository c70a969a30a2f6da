/** An order and its event are committed together; a relay publishes the event. */
import amqp from 'amqplib'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
import { quorumQueue, rabbitmq, topicExchange } from 'effectively-once/rabbitmq'
import pg from 'pg'

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query('create table if not exists orders (id text primary key, cents int)')

// #region outbox
const order = { id: 'o-7', cents: 4200 }
await once.transaction({ scope: 'orders', key: 'k-1', payload: order }, async ({ tx, outbox }) => {
  await tx.query('insert into orders values ($1, $2)', [order.id, order.cents])
  await outbox.add({ topic: 'order.created.v1', orderingKey: order.id, payload: order })
})
// #endregion

// #region relay
const relay = once.relay({
  broker: rabbitmq(() => amqp.connect(process.env.AMQP_URL ?? 'amqp://127.0.0.1'), {
    exchange: 'events',
    topology: [
      topicExchange('events'),
      quorumQueue('billing', { bindings: [{ exchange: 'events', pattern: 'order.created.v1' }] }),
    ],
  }),
  onEvent: (event) => {
    if (event.event === 'published') console.log('published', event.count)
    if (event.event === 'waiting' || event.event === 'quarantined') console.warn(event)
  },
})
await relay.start()
process.once('SIGTERM', () => void relay.stop())
// #endregion

await relay.drain()
await relay.stop()
await pool.end()

// Output:
// published 1
