// Wrote cosmos.jsonl with the build of d743236 (scripts/docs/freeze-data.ts).
import { setTimeout as sleep } from 'node:timers/promises'
import { ChangeFeedStartFrom, CosmosClient } from '@azure/cosmos'
import { createOnce, rejected, unprocessable } from 'effectively-once'
import { cosmos } from 'effectively-once/cosmos'
import * as http from 'effectively-once/fetch'
import { memoryBroker } from 'effectively-once/testing'
import { stripe } from 'effectively-once/webhooks'

const client = new CosmosClient({ connectionString: process.env.DATABASE_URL, connectionPolicy: { enableEndpointDiscovery: false } })
const database = client.database('shop')
const store = () => cosmos(database.container('orders'), { own: database.container('once'), ChangeFeedStartFrom, markInDocument: ['orders'] })
const keys = (byte) => ({ current: 'a', keys: { a: new Uint8Array(32).fill(byte) } })
const once = createOnce({ store: store() })
const sealed = createOnce({ store: store(), encryption: keys(1), secrets: keys(2) })
await once.migrate()

const partition = () => 'order-7'
const backoff = { minMs: 60_000, maxMs: 60_000 }
const operation = (key, payload = null) => ({ scope: ['shop', key], key: `key of ${key}`, payload, partition: partition() })
const send = (by, topic, more) => by.transaction(operation(topic), ({ outbox }) => outbox.add({ topic, payload: topic, ...more }).then(() => {}))
const message = (id, more) => ({ id, topic: 't', orderingKey: null, payload: JSON.stringify({ id }), contentType: 'application/json', headers: {}, createdAtMs: Date.now(), ...more })
const fail = () => Promise.reject(new Error('not yet'))

async function until(holds) {
  while (!(await holds())) await sleep(20)
}

async function deliver(by, name, messages, options) {
  const broker = memoryBroker()
  const queue = broker.queue(name, { topics: [] })
  for (const one of messages) queue.push(one)
  const ended = new Set()
  const onEvent = ({ id }) => id && ended.add(id)
  const consumer = by.consumer({ name, source: broker.source(name), partition, backoff, onEvent, ...options })
  await consumer.start()
  await until(() => ended.size === messages.length)
  // A later claim puts the messages behind a failed one to sleep.
  if (options.orderBy) await sleep(2_000).then(() => consumer.drain())
  await consumer.stop()
}

await once.transaction(operation('order', { cents: 4200 }), () => ({ orderId: 7 }))
await once.transaction(operation('refused'), () => rejected('sold out'))
await sealed.transaction(operation('card', { card: '4242', sentAt: 1 }), () => ({ card: '4242' }))

// The request without a key leaves a receipt.
const route = http.idempotency(once, { scope: () => 'shop', operation: 'POST /orders', partition, required: false }, (_, { tx }) => {
  tx.upsert({ id: 'order' })
  return Response.json({ orderId: 7 }, { status: 201, headers: { location: '/orders/7' } })
})
for (const key of [{ 'idempotency-key': '"key of the order"' }, {}]) {
  await route(new Request('http://shop.test/orders', { method: 'POST', headers: { 'content-type': 'application/json', ...key }, body: '{"cents":4200}' }))
}
const from = stripe({ secrets: 'whsec_test' })
await http.webhook(once, { from, partition }, () => {})(new Request('http://shop.test/hook', from.sign({ id: 'evt_1', type: 'invoice.paid' })))

async function handle({ message }) {
  if (message.id === 'waiting') await fail()
  if (message.id === 'quarantined') throw unprocessable('not an order')
}
const three = ['applied', 'waiting', 'quarantined'].map((id) => message(id))
await deliver(once, 'billing', three, { handle })
await deliver(sealed, 'sealed', three, { handle })
await deliver(once, 'tickets', [message('applied')], { replies: true, handle: () => ({ ticket: 7 }) })
await deliver(once, 'orders', [message('applied')], { handle: ({ tx, message }) => tx.create({ id: message.id }) })
await deliver(once, 'ordered', ['first', 'second', 'third'].map((id) => message(id, { orderingKey: 'order-7' })), { orderBy: true, handle: fail })
await deliver(once, 'unhandled', [message('new type')], { handlers: { other: fail } })
await deliver(once, 'versions', [message('version')], { handle: ({ ifNewer }) => ifNewer('order-7', 7) })
await deliver(once, 'large', [message('large', { contentType: 'application/octet-stream', payload: '\0'.repeat(900_000) })], { handle: fail })

// A real stack would store the folders of this machine.
const bug = () => Promise.reject(Object.assign(new Error('no tax rate'), { stack: 'Error: no tax rate\n    at rateOf (/shop/tax.js:7:1)' }))
for (const [name, options] of [['detailed', {}], ['detailed-sealed', { encryption: keys(1), secrets: keys(2) }]]) {
  await deliver(createOnce({ store: store(), errorDetails: true, ...options }), name, [message('detailed')], { attemptsMax: 1, handle: bug })
}

// This broker has a queue only for one topic, and takes no large message.
const broker = memoryBroker({ messageBytesMax: 20 })
broker.queue('all', { topics: ['published'] })
await send(once, 'published')
await send(once, 'parked', { orderingKey: 'order-7' })
for (const topic of ['quarantined', 'discarded']) await send(once, topic, { payload: 'too large for the broker' })
const events = new Set()
const relay = once.relay({ broker, backoff, onEvent: ({ event }) => events.add(event) })
await relay.start()
await until(async () => events.has('waiting') && (await once.admin.quarantined()).outbox.length === 2)
await relay.stop()
const { id } = (await once.admin.quarantined()).outbox.find(({ topic }) => topic === 'discarded')
await once.admin.discardMessages({ outbox: [id] }, { actor: 'ann', reason: 'ticket 7' })

// A relay has taken its lane and copied one message from the change feed, and dies. The other messages are still in the feed.
await send(once, 'copied')
const { outbox } = store()
await outbox.acquire(0, crypto.randomUUID(), 30_000)
await outbox.read(0, [], 10, 1_000_000)
await send(once, 'pending', { orderingKey: 'order-7', headers: { tenant: 'acme' } })
await send(sealed, 'encrypted')
await send(once, 'at-most-once', { delivery: 'at-most-once' })
for (const [by, topic] of [[once, 'tombstone'], [sealed, 'tombstone-sealed']]) await send(by, topic, { orderingKey: 'order-8', payload: null, tombstone: true })
process.exit()
