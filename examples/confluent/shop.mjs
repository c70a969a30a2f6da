// #region parts
import { KafkaJS } from '@confluentinc/kafka-javascript'
// #endregion
import { createOnce } from 'effectively-once'
// #region parts
import { kafka, kafkaTopic } from 'effectively-once/kafka'
// #endregion
import { postgres } from 'effectively-once/postgres'
import pg from 'pg'

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 10_000 })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query('create table if not exists orders (id text)')
await pool.query('create table if not exists invoices (order_id text)')
// #region parts

const brokers = (process.env.KAFKA_BROKERS ?? '127.0.0.1:9092').split(',')
const client = new KafkaJS.Kafka({ kafkaJS: { brokers, logLevel: KafkaJS.logLevel.NOTHING } })
// #endregion
const admin = client.admin()
await admin.connect()
await admin.createTopics({ topics: [{ topic: 'orders', numPartitions: 6 }], timeout: 30_000 })
await admin.disconnect()
// #region parts

const relay = once.relay({ broker: kafka(client, { topic: 'orders' }) })
const consumer = once.consumer({
  name: 'billing',
  source: kafkaTopic(client, 'orders', { group: 'billing' }),
  handlers: {
    'order.created.v1': async ({ tx, message }) => {
      await tx.query('insert into invoices values ($1)', [message.body.id])
    },
  },
  otherTypes: 'ignore',
})
await Promise.all([relay.start(), consumer.start()])
// #endregion

const order = { id: 'o-7' }
await once.transaction({ scope: 'orders', key: 'k-1', payload: order }, async ({ tx, outbox }) => {
  await tx.query('insert into orders values ($1)', [order.id])
  await outbox.add({ topic: 'order.created.v1', orderingKey: order.id, payload: order })
})

while ((await pool.query('select from invoices')).rowCount === 0) {
  await new Promise((resolve) => setTimeout(resolve, 50))
}
console.log((await pool.query('select * from invoices')).rows)
await once.close() // do this on SIGTERM
await pool.end()

// Output:
// [ { order_id: 'o-7' } ]
