// Wrote rows.sql with the build of 2c29a7c (scripts/docs/freeze-rows.ts).
import { gzipSync } from 'node:zlib'
import { createOnce, rejected, unprocessable } from 'effectively-once'
import * as http from 'effectively-once/fetch'
import { createLedger, transfer } from 'effectively-once/ledger'
import { postgres } from 'effectively-once/postgres'
import { memoryBroker } from 'effectively-once/testing'
import pg from 'pg'

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()

const operation = (key, payload = null) => ({ scope: ['shop', key], key: `key of ${key}`, payload })
const keys = (byte) => ({ current: 'a', keys: { a: new Uint8Array(32).fill(byte) } })
const fail = () => Promise.reject(new Error('not yet'))
const send = (by, message) => by.transaction(operation(message.topic), ({ outbox }) => outbox.add(message).then(() => {}))
const post = (route, path, headers, body) => route(new Request(`http://shop.test${path}`, { method: 'POST', headers, body }))
const json = (key) => ({ 'content-type': 'application/json', 'idempotency-key': `"${key}"` })

function signal() {
  const made = {}
  made.promise = new Promise((resolve) => (made.resolve = resolve))
  return made
}

async function halfDone(by, name, options = {}) {
  const handler = async (op, { cents }) => {
    await op.memo('number', () => 17)
    await op.effect('charge', { request: { cents }, delivery: 'keyed', call: () => ({ id: 'ch_1' }) })
    await fail()
  }
  await by.define(name, { ...options, handler }).run(operation(name, { cents: 4200 })).catch(() => {})
}

/** The messages `applied`, `waiting` and `quarantined` end as their ids say. */
async function consume(by, name, options = {}) {
  const broker = memoryBroker()
  const queue = broker.queue(name, { topics: [] })
  for (const id of ['applied', 'waiting', 'quarantined']) {
    const payload = JSON.stringify({ id })
    queue.push({ id, topic: 't', orderingKey: null, payload, contentType: 'application/json', headers: {}, createdAtMs: Date.now() })
  }
  const all = signal()
  let seen = 0
  const handle = async ({ message }) => {
    if (++seen === 3) all.resolve()
    if (message.id === 'waiting') await fail()
    if (message.id === 'quarantined') throw unprocessable('not an order')
    return { ticket: 7 }
  }
  const backoff = { minMs: 60_000, maxMs: 60_000 }
  const consumer = by.consumer({ name, source: broker.source(name), handle, backoff, eager: true, concurrency: 1, ...options })
  await consumer.start()
  await all.promise
  await consumer.stop()
}

await once.transaction(operation('order', { cents: 4200 }), () => ({ orderId: 7 }))
const orders = { scope: () => 'shop', operation: 'POST /orders', statusPath: '/operations' }
const order = (_, { operationRef }) => Response.json({ operationRef }, { status: 201, headers: { location: '/orders/7' } })
await post(http.idempotency(once, orders, order), '/orders', json('key of the order'), '{"cents":4200}')
await halfDone(once, 'pay')
const letter = { request: { to: 'Ada' }, delivery: 'at-most-once', call: fail }
await once.run(operation('letter'), (op) => op.effect('post', letter)).catch(() => {})
await consume(once, 'billing')
await once.chunk({ scope: 'shop', name: 'import' }, () => ({ after: 100 }))
await createLedger(pool).post({ id: 'order-7', movements: transfer('customer', 'revenue', 4200n, 'EUR') })

const ticked = signal()
const count = once.define('count', { handler: () => {} })
const onEvent = ({ event }) => event === 'ticked' && ticked.resolve()
const schedule = once.schedule('count', { everyMs: 1_000, kind: count, payload: null, onEvent })
await schedule.start()
await ticked.promise
await schedule.stop()

// This broker has no queue, and takes no large message.
await send(once, { topic: 'parked', payload: { n: 1 } })
await send(once, { topic: 'quarantined', payload: { text: 'too large for the broker' } })
const relay = once.relay({ broker: memoryBroker({ messageBytesMax: 20 }), backoff: { minMs: 60_000, maxMs: 60_000 } })
await relay.start()
const settled = 'select from effectively_once.outbox_parked, effectively_once.outbox_quarantine'
while ((await pool.query(settled)).rowCount === 0) await new Promise((resolve) => setTimeout(resolve, 20))
await relay.stop()

{
  const store = postgres(pool, { environment: 'production' })
  const sealed = createOnce({ store, encryption: keys(1), secrets: keys(2) })
  await sealed.migrate()
  await sealed.transaction(operation('card', { card: '4242', sentAt: 1 }), () => ({ card: '4242' }))
  await once.transaction(operation('erased'), () => 'Ada')
  await once.admin.erase({ scope: ['shop', 'erased'] }, { actor: 'ann', reason: 'ticket 7' })
  await once.define('receipt', { encryption: keys(1), handler: () => 'secret' }).run(operation('receipt'))
  await halfDone(once, 'pay-1', { encryption: keys(1) })
  await halfDone(sealed, 'pay-2')
  await consume(sealed, 'sealed')
  await consume(once, 'tickets', { replies: true })

  const finish = { job: once.define('checkout', { handler: fail }), payload: (_, body) => body.json(), status: 201 }
  const checkout = http.idempotency(once, { scope: () => 'shop', operation: 'POST /checkout', mode: 'run', finish }, async (_, { op }) => {
    await op.effect('charge', { request: { cents: 4200 }, delivery: 'keyed', call: () => ({ id: 'ch_1' }) })
    await fail()
  })
  await post(checkout, '/checkout', json('key of the checkout'), '{"cents":4200}').catch(() => {})

  const signIn = () => new Response(null, { status: 303, headers: { location: '/', 'set-cookie': 'session=s-1' } })
  const form = http.idempotency(once, { scope: () => 'shop', operation: 'POST /form', form: true }, signIn)
  await post(form, '/form', {}, new URLSearchParams({ idempotency_key: '6f1c2a9e-41d7-4b0a-9c55-0e8d7b3a2f64' }))

  const from = (await import('effectively-once/webhooks')).stripe({ secrets: 'whsec_test' })
  const event = { id: 'evt_1', type: 'invoice.paid', data: { object: { id: 'in_1' } } }
  await http.webhook(once, { from, failuresMax: 1 }, { 'invoice.paid': fail })(new Request('http://shop.test/hook', from.sign(event)))

  const listeners = await once.listen({ sales: { topics: ['pending'], handle: fail } }, { broker: memoryBroker() })
  await listeners.stop()
  await send(sealed, { topic: 'encrypted', payload: { card: '4242' } })
  await send(once, { topic: 'at-most-once', payload: { ms: 412 }, delivery: 'at-most-once' })

  for (const [by, suffix] of [[once, ''], [sealed, '-sealed']]) {
    const caught = async (op) => {
      await op.transaction('seat', () => Promise.reject(Object.assign(new Error('taken'), { code: 'TAKEN' }))).catch(() => {})
      await op.memo('number', () => 17)
      await fail()
    }
    const booking = (end) => async (op) => {
      await op.effect('charge', { request: { cents: 4200 }, delivery: 'keyed', call: () => ({ id: 'ch_1' }), facts: { reference: `booking${suffix}` } })
      op.onRejected('refund', fail)
      return end()
    }
    const kinds = { caught, compensating: booking(() => rejected('sold out')), cancelled: booking(fail) }
    for (const [name, handler] of Object.entries(kinds)) {
      await by.define(name + suffix, { handler }).run(operation(name + suffix)).catch(() => {})
    }
    const { scope, key } = operation(`cancelled${suffix}`)
    await by.admin.cancel({ scope, key }, { actor: 'ann', reason: 'ticket 8' })
  }
  await once.define('exact', { handler: fail }).start(operation('exact', { id: 2n ** 53n + 1n }))

  const zipped = http.idempotency(once, { scope: () => 'shop', operation: 'POST /zipped' }, () => new Response(null, { status: 201 }))
  await post(zipped, '/zipped', { ...json('key of the zipped order'), 'content-encoding': 'gzip' }, gzipSync('{"cents":4200}'))

  const bank = (await import('effectively-once/webhooks')).custom({ name: 'bank', signature: 'none', id: ({ payload }) => payload.name })
  const latin1 = { 'content-type': 'application/json; charset=iso-8859-1' }
  await post(http.webhook(once, { from: bank }, () => {}), '/bank', latin1, Buffer.from('{"name":"Müller"}', 'latin1'))
  await sealed.stop()
}
await send(once, { topic: 'pending', orderingKey: 'order-7', headers: { tenant: 'acme' }, payload: { orderId: 7 } })
await once.stop()
await pool.end()
