/** From an order to an invoice, over NATS JetStream. */
import { AckPolicy, jetstreamManager } from '@nats-io/jetstream'
import { connect } from '@nats-io/transport-node'
import { createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import { natsBroker } from './broker.ts'
import { natsSource } from './source.ts'

const url = process.env.NATS_URL ?? 'nats://127.0.0.1'
const admin = await connect({ servers: url })
const { streams, consumers } = await jetstreamManager(admin)
await streams.add({ name: 'shop', subjects: ['shop.>'] })
await consumers.add('shop', { durable_name: 'billing', ack_policy: AckPolicy.Explicit })
await admin.close()

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query('create table invoices (message_type text)')

// #region parts
const relay = once.relay({ broker: natsBroker(url, 'shop') })
const consumer = once.consumer({
  name: 'billing',
  source: natsSource(url, 'shop', 'billing'),
  async handle({ tx, message }) {
    await tx.query('insert into invoices values ($1)', [message.type])
  },
})
await Promise.all([relay.start(), consumer.start()])
// #endregion

await once.transaction({ scope: 'orders', key: 'k-1', payload: null }, ({ outbox }) =>
  outbox.add({ topic: 'order.created.v1', payload: { orderId: 7 } }),
)
while ((await pool.query('select from invoices')).rows.length === 0) {
  await new Promise((resolve) => setTimeout(resolve, 50))
}
console.log((await pool.query('select * from invoices')).rows)
await once.close()
await pool.end()

// Output:
// [ { message_type: 'order.created.v1' } ]
