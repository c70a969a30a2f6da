/** A consumer takes a message of MassTransit, and the relay sends its event as a CloudEvent. */
import { createOnce } from 'effectively-once'
import { asCloudEvents } from 'effectively-once/brokers'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import { memoryBroker } from 'effectively-once/testing'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()

const broker = memoryBroker()
broker.queue('billing', { topics: ['sales'] })
broker.queue('audit', { topics: ['invoice.created.v1'] })

// #region receive
const billing = once.consumer({
  name: 'billing',
  source: broker.source('billing'),
  unwrap: true,
  handlers: {
    'urn:message:Sales:OrderPaid': ({ message, outbox }) =>
      outbox.add({ topic: 'invoice.created.v1', payload: message.body }),
  },
})
// #endregion

// #region send
const relay = once.relay({ broker: asCloudEvents(broker, { source: '/billing', mode: 'binary' }) })
// #endregion

// Stands for the service that uses MassTransit.
const sales = broker.openPublisher({ publishTimeoutMs: 10_000 })
const payload = JSON.stringify({
  messageType: ['urn:message:Sales:OrderPaid'],
  message: { orderId: 7 },
})
const sent = {
  id: 'm-1',
  topic: 'sales',
  orderingKey: null,
  headers: {},
  createdAtMs: Date.now(),
  payload,
}
await new Promise((resolve) =>
  sales.publish({ ...sent, contentType: 'application/vnd.masstransit+json' }, resolve),
)

const audit = once.consumer({
  name: 'audit',
  source: broker.source('audit'),
  handle: ({ message }) =>
    console.log(message.headers['ce-source'], message.headers['ce-type'], message.body),
})
for (const part of [billing, relay, audit]) {
  await part.start()
  await part.drain()
  await part.stop()
}
await sales.close()
await pool.end()

// Output:
// /billing invoice.created.v1 { orderId: 7 }
