// Wrote rows.sql and mongodb.jsonl with the build of d743236 (scripts/docs/freeze-data.ts).
import { setTimeout as sleep } from 'node:timers/promises'
import { gzipSync } from 'node:zlib'
import * as api from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { W3CTraceContextPropagator } from '@opentelemetry/core'
import { TracerProvider } from '@opentelemetry/sdk-trace'
import { createOnce, EffectRefused, found, notApplied, rejected, stillUnknown, unprocessable } from 'effectively-once'
import * as http from 'effectively-once/fetch'
import { createLedger, transfer } from 'effectively-once/ledger'
import { mongodb } from 'effectively-once/mongodb'
import { openTelemetry } from 'effectively-once/otel'
import { postgres } from 'effectively-once/postgres'
import { memoryBroker } from 'effectively-once/testing'
import { custom, github, stripe } from 'effectively-once/webhooks'
import { MongoClient } from 'mongodb'
import pg from 'pg'
import { z } from 'zod'

const url = process.env.DATABASE_URL
const db = url.startsWith('mongodb:') ? new MongoClient(url).db() : undefined
const pool = db ? undefined : new pg.Pool({ connectionString: url })
const storeOf = (options) => (db ? mongodb(db) : postgres(pool, options))
const once = createOnce({ store: storeOf() })
await once.migrate()

// The reader of a log stores its positions as the adapter for Kafka does. Its report of a loss writes the row of its process.
{
  const reader = createOnce({ store: storeOf() })
  const broker = memoryBroker()
  broker.queue('reader', { topics: [] })
  const source = broker.source('reader')
  let given
  const subscribe = (options, signal) => source.subscribe((given = options), signal)
  await reader.worker({ kinds: [reader.define('idle', { handler() {}, limit: { name: 'idle', perSecond: 5 } })] }).start()
  await reader.consumer({ name: 'reader', source: { ...source, name: 'reader', brokerName: 'kafka', places: ['orders billing'], subscribe }, handle() {} }).start()
  await given.positions.start('orders billing', async () => ({ format: 1, atMs: 1_000, offsets: { 0: 17 } }))
  await given.positions.reach('orders billing', { 0: 41, 1: 7 })
  await given.onSkipped(3, 'Kafka has deleted three records.')
  await reader.close()
}

const operation = (key, payload = null) => ({ scope: ['shop', key], key: `key of ${key}`, payload })
const keys = (byte) => ({ current: 'a', keys: { a: new Uint8Array(32).fill(byte) } })
const fail = () => Promise.reject(new Error('not yet'))
const send = (by, message) => by.transaction(operation(message.topic), ({ outbox }) => outbox.add(message).then(() => {}))
const post = (route, path, headers, body) => route(new Request(`http://shop.test${path}`, { method: 'POST', headers, body }))
const json = (key) => ({ 'content-type': 'application/json', 'idempotency-key': `"${key}"` })

const ANN = { actor: 'ann', reason: 'ticket 9' }
const named = (key) => ({ scope: ['shop', key], key: `key of ${key}` })
const forever = () => new Promise(() => {})
const message = (id, more) => ({ id, topic: 't', orderingKey: null, payload: JSON.stringify({ id }), contentType: 'application/json', headers: {}, createdAtMs: Date.now(), ...more })

async function until(holds) {
  while (!(await holds())) await sleep(20)
}

async function drained(part) {
  await part.start()
  await part.drain()
  await part.stop()
}

async function deliver(by, name, messages, options) {
  const broker = memoryBroker({ messageBytesMax: 10_000_000 })
  const queue = broker.queue(name, { topics: [] })
  for (const one of messages) queue.push(one)
  const ended = new Set()
  const onEvent = ({ id }) => id && ended.add(id)
  const backoff = { minMs: 60_000, maxMs: 60_000 }
  const consumer = by.consumer({ name, source: broker.source(name), backoff, eager: true, onEvent, ...options })
  await consumer.start()
  await until(() => ended.size === messages.length)
  // A later claim puts the messages behind a failed one to sleep.
  if (options.orderBy) await sleep(2_000).then(() => consumer.drain())
  await consumer.stop()
}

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

// A restore puts all unfinished work in doubt, so it comes before the other work.
{
  const early = createOnce({ store: storeOf(), encryption: keys(1), secrets: keys(2) })
  await once.define('doubted', { handler: fail }).start(operation('doubted'))
  await early.define('doubted-sealed', { handler: fail }).start(operation('doubted-sealed'))
  await deliver(once, 'doubted', [message('doubted')], { handle: fail })
  await early.close()
  const window = { fromMs: Date.now() - 60_000, toMs: Date.now() }
  await until(async () => (await once.admin.restored({ ...ANN, ...window, confirm: true })).answer === 'restored')
}

// As the check of a new server does: a proven loss, a possible one, and a job whose start was lost after a process had run it.
if (pool) {
  for (const [change, from, to] of [['recovery', '2027-01-04T09:30Z', '2027-01-04T09:31Z'], ['promotion', '2027-01-05T09:30Z', '2027-01-05T09:31Z']]) {
    const server = { started_ms: Date.parse(to), change, lost_from: from, claimed_at: to, awaited: [], has_witness: false, is_lost: false }
    await pool.query('select effectively_once.server_list(json_populate_record(null::effectively_once.server_start, $1), $2)', [server, to])
  }
  await once.define('lost-start', { handler: fail }).start(operation('lost-start'))
  const [{ id }] = (await pool.query("delete from effectively_once.operation where kind = 'lost-start' returning id")).rows
  await pool.query('select effectively_once.server_doubt_starts(gen_random_uuid(), $1, $2, $3)', [{ [id]: 0 }, Date.now() - 60_000, Date.now()])
}

// A purge has removed the only mark of a consumer, which was written long ago.
{
  await deliver(once, 'forgetful', [message('applied')], { handle() {} })
  const [handledAt, expiresAt] = [new Date('2020-01-10'), new Date('2020-01-24')]
  if (db) await db.collection('effectively_once.inbox').updateOne({ consumer: 'forgetful' }, { $set: { handledAt, expiresAt } })
  else await pool.query("update effectively_once.inbox set handled_at = $1, expires_at = $2 where consumer = 'forgetful'", [handledAt, expiresAt])
  await storeOf().inbox.purgeMarks({ graceMs: 0, limit: 10 })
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
if (pool) await createLedger(pool).post({ id: 'order-7', movements: transfer('customer', 'revenue', 4200n, 'EUR') })

const ticked = signal()
const count = once.define('count', { handler: () => {} })
const onEvent = ({ event }) => event === 'ticked' && ticked.resolve()
const schedule = once.schedule('count', { everyMs: 1_000, kind: count, payload: null, onEvent })
await schedule.start()
await ticked.promise
await schedule.stop()

const sealed = createOnce({ store: storeOf({ environment: 'production' }), encryption: keys(1), secrets: keys(2) })

// Published messages, and the jobs of a listener, which have digests of format 2.
{
  const broker = memoryBroker()
  broker.queue('all', { topics: ['published', 'personal'] })
  await send(once, { topic: 'published', payload: { n: 2 } })
  await send(once, { topic: 'personal', orderingKey: 'Ada', payload: 'Ada' })
  await drained(once.relay({ broker, history: true }))
  await once.admin.erase({ messages: { orderingKey: 'Ada' } }, ANN)
  const job = sealed.define('welcome', { handler: () => 'sent' })
  const listeners = await sealed.listen({ welcome: { topics: ['joined'], job } }, { broker, brokerTopics: [] })
  await send(sealed, { topic: 'joined', payload: { member: 'm-7' } })
  await listeners.drain()
  await listeners.stop()
}

// Two listeners wait for a large event with a shared body. The step that has sent it has also started a job.
for (const [by, suffix] of [[once, ''], [sealed, '-sealed']]) {
  const [topics, relay] = [[`large${suffix}`], { broker: memoryBroker(), brokerTopics: [] }]
  await (await by.listen(Object.fromEntries(['mail', 'stock'].map((name) => [`large-${name}${suffix}`, { topics, handle: fail }])), relay)).stop()
  const caused = by.define(`caused${suffix}`, { handler: fail })
  await tried(by, `sender${suffix}`, (op) => op.transaction('send', async ({ outbox }) => {
    await caused.start(operation(caused.name))
    return await outbox.add({ topic: topics[0], orderingKey: 'order-9', payload: 'x'.repeat(8_192) })
  }).then(fail))
  const relaying = await by.listen({ [`relay${suffix}`]: { topics: ['other'], handle: fail } }, relay)
  await relaying.drain()
  await relaying.stop()
}

// This broker has no queue, and takes no large message.
await send(once, { topic: 'parked', payload: { n: 1 } })
await send(once, { topic: 'quarantined', payload: { text: 'too large for the broker' } })
const events = new Set()
const relay = once.relay({ broker: memoryBroker({ messageBytesMax: 20 }), onEvent: ({ event }) => events.add(event), backoff: { minMs: 60_000, maxMs: 60_000 } })
await relay.start()
await until(() => events.has('waiting') && events.has('quarantined'))
await relay.stop()

{
  await sealed.migrate()
  await sealed.transaction(operation('card', { card: '4242', sentAt: 1 }), () => ({ card: '4242' }))
  await once.transaction(operation('erased'), () => 'Ada')
  await once.admin.erase({ scope: ['shop', 'erased'] }, { actor: 'ann', reason: 'ticket 7' })
  const own = createOnce({ store: storeOf() })
  await own.define('receipt', { encryption: keys(1), handler: () => 'secret' }).run(operation('receipt'))
  await halfDone(own, 'pay-1', { encryption: keys(1) })
  await own.close()
  await halfDone(sealed, 'pay-2')
  await consume(sealed, 'sealed')
  await consume(once, 'tickets', { replies: true })

  const finish = { job: once.define('checkout', { handler: fail }), payload: (_, body) => body.json(), status: 201 }
  const checkout = http.idempotency(once, { scope: () => 'shop', operation: 'POST /checkout', mode: 'run', finish }, async (_, { op }) => {
    await op.effect('charge', { request: { cents: 4200 }, delivery: 'keyed', call: () => ({ id: 'ch_1' }) })
    await fail()
  })
  await post(checkout, '/checkout', json('key of the checkout'), '{"cents":4200}').catch(() => {})

  const from = stripe({ secrets: 'whsec_test' })
  const event = { id: 'evt_1', type: 'invoice.paid', data: { object: { id: 'in_1' } } }
  await http.webhook(once, { from, failuresMax: 1 }, { 'invoice.paid': fail })(new Request('http://shop.test/hook', from.sign(event)))

  const listeners = await once.listen({ sales: { topics: ['pending'], handle: fail } }, { broker: memoryBroker(), brokerTopics: ['pending'] })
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

  const bank = custom({ name: 'bank', signature: 'none', id: ({ payload }) => payload.name })
  const latin1 = { 'content-type': 'application/json; charset=iso-8859-1' }
  await post(http.webhook(once, { from: bank }, () => {}), '/bank', latin1, Buffer.from('{"name":"Müller"}', 'latin1'))
}

// Jobs that wait, or are parked.
const job = (name, options) => once.define(name, { handler: fail, ...options })
await job('delayed').start(operation('delayed', 1), { delayMs: 300_000 })
await job('tomorrow').start(operation('tomorrow', 1), { delayMs: 86_400_000 })
await job('failed', { failuresMax: 1 }).run(operation('failed', 1)).catch(() => {})
await job('expired', { whenExpired: 'keep' }).start({ ...operation('expired', 1), madeAt: new Date('2020-01-01') })
await job('withdrawn').start(operation('withdrawn', 1))
await once.admin.cancel(named('withdrawn'), ANN)
const latest = job('latest', { handler() {} })
await latest.start(operation('latest', 1), { whenExists: 'latest' })
await drained(once.worker({ kinds: [latest] }))
await latest.start(operation('latest', 2), { whenExists: 'latest' })

// A job with the trace and the link of the request that has started it, which is then repeated.
{
  api.trace.setGlobalTracerProvider(new TracerProvider())
  api.context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
  api.propagation.setGlobalPropagator(new W3CTraceContextPropagator())
  const traced = createOnce({ store: storeOf() })
  openTelemetry(traced, api)
  const kind = traced.define('traced', { handler: fail })
  const context = api.propagation.extract(api.ROOT_CONTEXT, { traceparent: `00-${'7'.repeat(32)}-${'1'.repeat(16)}-01`, tracestate: 'shop=a' })
  const start = () => traced.transaction(operation('starter'), () => kind.start(operation('traced')))
  await api.context.with(context, start)
  await start()
  await traced.close()
}

// An accepted job, which has digests of format 3.
const report = job('report')
const accepting = async (_, { accept }) => Response.json(await accept(report, { month: 11 }), { status: 202 })
await post(http.idempotency(once, { ...orders, operation: 'POST /reports' }, accepting), '/reports', json('key of the report'), '{"cents":4200}')

// A caught failure that is withdrawn, because the handler has thrown it again.
await once.run(operation('forgotten'), (op) => op.transaction('seat', fail).catch(async (error) => {
  await op.memo('number', () => 17)
  throw error
})).catch(() => {})

// Calls in doubt, and the acts of an operator.
let providerKey
const unanswered = (_, { idempotencyKey }) => ((providerKey = idempotencyKey), fail())
const inDoubt = (key, more) => once.run(operation(key), (op) => op.effect('post', { ...letter, call: unanswered, ...more })).catch(() => {})
await inDoubt('unchecked', { reconcile: stillUnknown, patienceMs: 0, settleAfterMs: 90_000 })
await once.admin.resolve({ ...named('unchecked'), effect: 'post' }, found('invented'), { ...ANN, checkEvidence: true })
for (const key of ['provisional', 'mistaken']) {
  await inDoubt(key)
  await once.admin.resolve({ ...named(key), wholeOperation: true }, found('posted'), ANN)
}
await inDoubt('unaccounted')
await once.admin.resolve({ ...named('unaccounted'), wholeOperation: true, final: true }, notApplied(), ANN)
await once.admin.resolve({ providerKey }, found('posted'), ANN)
const facts = { amount: 1250, currency: 'EUR', direction: 'out', reference: 'order-7' }
await once.run(operation('payout'), (op) => op.effect('payout', { request: null, delivery: 'keyed', call: () => ({ id: 'po_1' }), facts }))

await once.chunk({ scope: 'gone', name: 'import' }, () => ({ after: 100 }))
await once.admin.erase({ id: (await once.admin.erase({ scope: 'gone' }, ANN)).left[0].id }, ANN)
await once.transaction(operation('refused'), () => rejected('sold out'))

// An applied and a parked event, which name their sender.
const hub = github({ secrets: 'the first secret' })
const hook = http.webhook(once, { from: hub, failuresMax: 1 }, ({ id }) => (id === 'parked' ? fail() : undefined))
for (const id of ['applied', 'parked']) await hook(new Request('http://shop.test/hook', hub.sign({ id }, { id, type: 'push' })))

// Messages of consumers.
await deliver(once, 'ordered', ['first', 'second', 'third'].map((id) => message(id, { orderingKey: 'order-7' })), { orderBy: true, handle: fail })
await deliver(once, 'unhandled', [message('new type')], { handlers: { other: fail } })
await deliver(once, 'aside', [message('new type', { orderingKey: 'order-7' })], { handlers: { other: fail } })
await deliver(once, 'versions', [message('version')], { handle: ({ ifNewer }) => ifNewer('order-7', 7) })
await deliver(sealed, 'quotes', [message('quote')], { replies: true, handle: () => 'a price' })
const cloudEvent = { specversion: '1.0', id: 'e-1', source: 'shop', type: 'paid', data: { a: 1, b: 2 } }
await deliver(once, 'cloud', [message('e-1', { contentType: 'application/cloudevents+json', payload: JSON.stringify(cloudEvent) })], { handle() {} })
if (db) await deliver(once, 'large', [message('large', { contentType: 'application/octet-stream', payload: '\0'.repeat(9_000_000) })], { handle: fail })

const DAY_MS = 86_400_000
const work = (by, kind) => drained(by.worker({ kinds: [kind] }))
const answer = (status, headers, body = {}) => () => Response.json(body, { status, headers })
const keyed = (op, name, call, more) => op.effect(name, { request: null, delivery: 'keyed', call: (request, context) => context.idempotencyKey && call(request, context), ...more })
const charge = (op) => keyed(op, 'charge', () => ({ id: 'ch_1' }), { facts: { amount: 4200, currency: 'EUR', direction: 'in' } })

/** Makes one attempt. */
async function tried(by, name, handler, options) {
  const kind = by.define(name, { ...options, handler })
  await kind.run(operation(name)).catch(() => {})
  return kind
}

async function started(by, name, handler, options) {
  const kind = by.define(name, { ...options, handler })
  await kind.start(operation(name))
  return kind
}

for (const [by, suffix] of [[once, ''], [sealed, '-sealed']]) {
  // Waits and signals.
  const paid = (timeoutMs) => (op) => op.waitFor('paid', { timeoutMs })
  const pay = (kind) => kind.signal(named(kind.name), 'paid', { id: 'pi_1' })
  await tried(by, `waiting${suffix}`, paid(DAY_MS))
  await tried(by, `overdue${suffix}`, paid(300_000))
  await tried(by, `timed-out${suffix}`, (op) => paid(0)(op).then(fail))
  await pay(await tried(by, `signalled${suffix}`, paid(DAY_MS)))
  await pay(await started(by, `early${suffix}`, fail))
  await tried(by, `helped${suffix}`, paid(DAY_MS))
  await by.admin.signal(named(`helped${suffix}`), 'paid', { id: 'pi_1' }, ANN)
  for (const [name, ms] of [['sleeping', DAY_MS], ['rested', 300_000], ['woken', 0]]) {
    await tried(by, name + suffix, (op) => op.sleep('rest', ms).then(fail))
  }
  const deaf = await started(by, `deaf${suffix}`, () => {})
  await pay(deaf)
  await work(by, deaf)
  const late = await tried(by, `late${suffix}`, (op) => charge(op).then(() => (op.onRejected('refund', fail), fail())))
  await by.admin.cancel(named(late.name), ANN)
  await pay(late)
  await late.run(operation(late.name)).catch(() => {})

  // Refused work.
  const ship = (op) => keyed(op, 'ship', answer(400))
  for (const name of ['unread', 'read', 'rerun']) {
    const kind = by.define(name + suffix, { handler: ship })
    await kind.start(operation(kind.name, 1))
    await work(by, kind)
    if (name === 'read') await kind.run(operation(kind.name, 1))
    if (name === 'rerun') await by.admin.redrive(named(kind.name), ANN)
  }
  await work(by, await started(by, `half-done${suffix}`, (op) => charge(op).then(() => ship(op))))
  await work(by, await started(by, `refused-call${suffix}`, (op) => charge(op).then(() => ship(op)), { whenRefused: 'park' }))
  await work(by, await started(by, `refused-refund${suffix}`, async (op) => {
    await charge(op)
    op.onRejected('refund', () => keyed(op, 'refund', answer(400), { facts: { direction: 'refund' } }))
    return rejected('sold out')
  }))
  const decline = answer(402, {}, { error: { type: 'card_error', code: 'card_declined', payment_intent: { id: 'pi_2' } } })
  await tried(by, `declined${suffix}`, (op) => keyed(op, 'charge', decline, { provider: 'stripeV1' }).catch(fail))

  // Calls that a rejection has left, or will leave.
  const left = await tried(by, `left${suffix}`, (op) => charge(op).then(fail))
  await by.admin.cancel(named(left.name), ANN)
  await work(by, left)
  await tried(by, `grounds${suffix}`, async (op) => {
    await op.transaction('seat', () => {})
    op.onRejected('release', fail)
    await charge(op)
    await ship(op)
  })
  await tried(by, `mailed${suffix}`, (op) => keyed(op, 'mail', () => {}, { mayStay: true }).then(() => charge(op)).then(fail), { failuresMax: 1 })

  await tried(by, `hashed${suffix}`, (op) => keyed(op, 'charge', () => ({ id: `ch_9${suffix}` }), { facts: { reference: `order-9${suffix}` } }))
  const schema = z.object({ at: z.coerce.date().default(new Date(7)), count: z.bigint().default(7n), tags: z.array(z.string()).default(['first']) })
  await by.define(`schema${suffix}`, { schema, handler: fail }).start(operation(`schema${suffix}`, {}))
  await send(by, { topic: `tombstone${suffix}`, orderingKey: 'order-8', payload: null, tombstone: true })

  const detailed = createOnce({ store: storeOf(), errorDetails: true, ...(by === sealed && { encryption: keys(1), secrets: keys(2) }) })
  // A real stack would store the folders of this machine.
  const bug = () => Promise.reject(Object.assign(new Error('no tax rate'), { stack: 'Error: no tax rate\n    at rateOf (/shop/tax.js:7:1)' }))
  await tried(detailed, `detailed${suffix}`, bug, { failuresMax: 1 })
  await deliver(detailed, `detailed${suffix}`, [message('detailed')], { attemptsMax: 1, handle: bug })
  await detailed.close()
}

// Long-lived jobs, children, batches, turns and refund kinds.
for (const [by, suffix] of [[once, ''], [sealed, '-sealed']]) {
  class SoldOut extends Error {}
  await tried(by, `classed${suffix}`, async (op) => {
    await op.transaction('seat', () => Promise.reject(new SoldOut())).catch(() => {})
    await op.sleep('rest', 300_000)
  }, { errors: { SoldOut } })
  await tried(by, `reminded${suffix}`, async (op) => {
    for (const timeoutMs of [0, DAY_MS]) {
      await op.memo('round', () => timeoutMs)
      await op.waitFor('paid', { timeoutMs, keepOpen: true })
    }
  })
  await tried(by, `polled${suffix}`, (op) => op.waitUntil('exported', () => ({ url: '/7' }), { timeoutMs: DAY_MS }).then(fail))
  const child = by.define(`child${suffix}`, { key: (n) => n, handler: fail })
  await tried(by, `parent${suffix}`, async (op) => {
    const jobs = await op.startChildren('parts', child, [1, 2], { mayStay: true })
    await op.waitUntil('done', () => child.outcomes(jobs), { timeoutMs: DAY_MS })
  })
  const turns = by.define(`turns${suffix}`, { key: ({ n }) => n, scope: ({ tenant }) => tenant, limit: { perScope: 1 }, handler: fail })
  for (const [tenant, n] of [['acme', 1], ['acme', 2], ['bolt', 3]]) await turns.add({ tenant, n })
  const batch = by.define(`batch${suffix}`, { key: (n) => n, handleBatch: ({ jobs }) => jobs.map(({ payload }) => 2 * payload) })
  for (const n of [1, 2]) await batch.add(n)
  await work(by, batch)

  // The orders `undone` and `unpaid` have ended, and their refund jobs have not begun. The order `paid` has not read its payment.
  const refund = by.defineRefund(`refund${suffix}`, { handler: fail })
  const sale = by.define(`sale${suffix}`, {
    key: (order) => order,
    whenUnused: { paid: refund },
    async handler(op, order) {
      if (order === 'undone') await keyed(op, 'charge', () => ({ id: 'ch_5' }), { facts: { amount: 4200, currency: 'EUR', direction: 'in' }, undo: refund })
      await op.waitFor('paid', { timeoutMs: order === 'paid' ? DAY_MS : 0 })
      return rejected('unpaid')
    },
  })
  for (const order of ['undone', 'unpaid', 'paid']) await sale.add(order)
  await work(by, sale)
  await sale.deliver('unpaid', 'paid', 'pi_5')
  await sale.deliver('paid', 'paid', 'pi_6')
}

// Children without a key, returned refusals, directions of money, and the claim of a payment.
for (const [by, suffix] of [[once, ''], [sealed, '-sealed']]) {
  const child = by.define(`keyless${suffix}`, { handler: fail })
  await tried(by, `family${suffix}`, (op) => op.startChildren('parts', child, [1, 2], { mayStay: true }).then(fail))
  const orphan = by.define(`orphan${suffix}`, { key: (n) => n, handler: fail })
  const gone = await tried(by, `gone${suffix}`, (op) => op.startChildren('parts', orphan, [1], { mayStay: true }).then(fail))
  await by.admin.cancel(named(gone.name), ANN)

  const facts = (direction) => ({ facts: { amount: 4200, currency: 'EUR', direction } })
  await tried(by, `returned${suffix}`, (op) => keyed(op, 'charge', () => ({ data: null, error: { statusCode: 422 } }), facts('in')).catch(fail))
  await tried(by, `transferred${suffix}`, (op) => keyed(op, 'move', () => ({ id: 'tr_1' }), facts('out')).then(fail))

  const refund = by.defineRefund(`first-refund${suffix}`, { handler: (op) => keyed(op, 'back', () => ({ id: 're_1' }), facts('refund')) })
  const sale = by.define(`claimed${suffix}`, {
    key: (order) => order,
    whenUnused: { paid: refund },
    handler: (op) => keyed(op, 'charge', () => ({ id: 'ch_7' }), { ...facts('in'), undo: refund }).then(() => rejected('sold out')),
  })
  await sale.add('order-7')
  await work(by, sale)
  await work(by, refund)
}

// Output, rounds of a loop, given-up calls, and further verdicts on money.
const model = (op, name, call, more) => op.effect(name, { request: null, delivery: 'at-least-once', patienceMs: 0, call, ...more })
/** The pause gives each value a row of its own. */
async function emit(op, ...values) {
  for (const value of values) await Promise.all([op.emit(value), sleep(300)])
}
for (const [by, suffix] of [[once, ''], [sealed, '-sealed']]) {
  await tried(by, `answered${suffix}`, async (op) => {
    await emit(op, { model: 'first' })
    await model(op, 'first', () => emit(op, 'taken back').then(answer(400))).catch(() => {})
    return await model(op, 'second', () => emit(op, 'one', 'two', 'three').then(() => 'whole'))
  })
  await tried(by, `answering${suffix}`, async (op) => {
    await emit(op, 'started')
    await model(op, 'draft', () => emit(op, 'one', 'two'))
    await op.waitFor('approved', { timeoutMs: DAY_MS })
  })
  // Each of these jobs waits in its third round.
  for (const name of ['rounds', 'undone-rounds']) {
    const kind = await started(by, name + suffix, async (op) => {
      for (let round = 1; ; round++) {
        await op.transaction('hold', () => round, { undo: fail })
        await model(op, 'ask', () => emit(op, `answer ${round}`).then(() => 10 * round))
        await op.sleep('rest', round < 3 ? 0 : 300_000)
      }
    })
    await work(by, kind)
  }

  const streamed = (path, options, isDown) => http.idempotency(by, { scope: () => 'shop', operation: `POST ${path}`, mode: 'run', onError() {}, ...options }, (_, { op }) => {
    const start = async (body) => {
      await model(op, 'model', async () => body.enqueue(Buffer.from('the first part, ')))
      if (isDown) await op.memo('rest', fail)
      body.close()
    }
    return new Response(new ReadableStream({ start }), { headers: { 'content-type': 'text/plain' } })
  })
  const read = (path, ...more) => post(streamed(path, ...more), path, json(`key of ${path}`), '{"cents":4200}').then((response) => response.text()).catch(() => {})
  await read(`/streamed${suffix}`, {}, true)
  // The bytes of the step exceed the limit, so the attempt that finishes lacks them.
  for (const isDown of [true, false]) await read(`/incomplete${suffix}`, { responseBytesMax: 10 }, isDown).then(() => sleep(300))

  const overloaded = (op) => model(op, 'model', answer(529), { attemptsMax: 1 })
  await tried(by, `given-up${suffix}`, overloaded)
  await tried(by, `fallback${suffix}`, (op) => overloaded(op).catch((error) => (error instanceof EffectRefused ? op.sleep('rest', 300_000) : fail())))
  const retried = await tried(by, `retried${suffix}`, overloaded)
  await by.admin.redrive(named(retried.name), ANN)
  await tried(by, `slow${suffix}`, (op) => model(op, 'model', forever, { timeoutMs: 50 }))

  const money = (direction, more) => ({ facts: { amount: 4200, currency: 'EUR', direction }, patienceMs: 0, ...more })
  await tried(by, `disproved${suffix}`, (op) => keyed(op, 'charge', fail, money('in', { attemptsMax: 1, reconcile: notApplied, settleAfterMs: 0, looks: 1 })))
  await tried(by, `unkeyed${suffix}`, (op) => keyed(op, 'charge', null, money('in', { call: (_, _context) => fail() })))
  await tried(by, `reversing${suffix}`, (op) => keyed(op, 'reverse', fail, money('reversal')))
  await tried(by, `self-rejected${suffix}`, (op) => charge(op).then(() => rejected('sold out')))
  const intent = (op) => keyed(op, 'intent', () => ({ id: 'pi_7', status: 'requires_action' }), money('in', { provider: 'stripeV1' }))
  await tried(by, `booked-open${suffix}`, (op) => intent(op).then(() => op.transaction('book', () => 'booked')))

  await started(by, `unbegun${suffix}`, fail, { whenCancelled: 'compensate' })
  await started(by, `unbegun-cancelled${suffix}`, fail, { whenCancelled: 'compensate' })
  await by.admin.cancel(named(`unbegun-cancelled${suffix}`), ANN)

  // A failed event, one whose scope is unknown, and one with the id of another type.
  const from = custom({ name: `kept${suffix}`, signature: 'none', id: ({ payload }) => payload.id, type: ({ payload }) => payload.type })
  const scope = ({ id }) => (id === 'unscoped' ? JSON.parse('') : from.name)
  const keeping = http.webhook(by, { from, scope, onError() {} }, ({ id }) => (id === 'failed' ? fail() : undefined))
  for (const [id, type] of [['failed', 'paid'], ['unscoped', 'paid'], ['shared', 'paid'], ['shared', 'refunded']]) {
    await post(keeping, '/kept', { 'content-type': 'application/json' }, JSON.stringify({ id, type }))
  }
}

// The first job has used up a minute of a limit that two kinds share, so the others wait.
{
  const limited = createOnce({ store: storeOf() })
  const limit = { name: 'model', concurrency: 1, perSecond: 100, costPerMinute: 1_000, cost: (tokens) => tokens }
  const [chat, summary] = ['chat', 'summary'].map((name) => limited.define(name, { key: (tokens) => tokens, limit, handler() {} }))
  await chat.add(1_000)
  const worker = limited.worker({ kinds: [chat, summary] })
  await worker.start()
  await until(() => chat.outcomes([chat.job(1_000)]))
  await chat.add(1)
  await summary.add(2)
  await sleep(2_000)
  await limited.close()
}

await work(once, await started(once, 'held-scope', (op) => keyed(op, 'charge', answer(429, { 'retry-after': '300' })), { limit: { perScope: 1 } }))
{
  const timed = createOnce({ store: storeOf() })
  timed.define('timed', { handler() {} })
  await timed.work({ forMs: 3_000 })
  await timed.close()
}

// Open calls, and the acts of an operator on them.
await work(once, await started(once, 'throttled', (op) => keyed(op, 'charge', answer(429, { 'retry-after': '300' }))))
await tried(once, 'withheld', (op) => keyed(op, 'charge', fail, { patienceMs: 0 }))
await once.admin.cancel(named('withheld'), { ...ANN, resend: false })
await inDoubt('too-early', { settleAfterMs: 90_000 })
await once.admin.resolve({ ...named('too-early'), effect: 'post' }, notApplied(), { ...ANN, againstEvidence: true })
await tried(once, 'changed', (op) => charge(op).then(fail), { failuresMax: 1 })
await once.admin.redrive(named('changed'), { ...ANN, acceptChanged: true })
await started(once, 'retained', fail, { retentionMs: 90 * DAY_MS })

// Older runs of `latest` that a newer run has replaced. They have not ended, because no worker has their version.
for (const name of ['replaced', 'outdated']) {
  await tried(once, name, async (op) => {
    await op.transaction('seat', () => {})
    if (name === 'replaced') op.onRejected('release', fail)
    await fail()
  })
  const newer = job(name, { version: 2 })
  await newer.start(operation(name, 2), { whenExists: 'latest' })
  await until(() => work(once, newer).then(async () => (await once.admin.jobs({ kind: name })).jobs.some(({ cancelled }) => cancelled)))
}

// Pauses, and a limited kind that its provider holds back.
for (const [name, forMs] of [['paused', undefined], ['paused-briefly', 300_000]]) {
  await started(once, name, fail)
  await once.admin.pause({ kind: name }, { ...ANN, forMs })
}
await deliver(once, 'paused', [message('paused')], { handle: fail })
await once.admin.pause({ consumer: 'paused' }, ANN)
await once.admin.pause({ listener: 'mail' }, ANN)
await work(once, await started(once, 'limited', (op) => keyed(op, 'charge', answer(429, { 'retry-after': '300' })), { limit: { perSecond: 100 } }))

// A second route without a scope has applied one event of the first route, and holds another.
{
  const other = createOnce({ store: storeOf() })
  const from = github({ secrets: 'the second secret' })
  const second = http.webhook(other, { from }, () => {})
  for (const id of ['twice', 'held']) {
    for (const [route, sender] of [[hook, hub], [second, from]]) await route(new Request('http://shop.test/hook', sender.sign({ id }, { id, type: 'push' })))
    if (id === 'held') break
    await other.admin.redrive({ id: (await other.admin.unfinished()).find(({ reason }) => reason?.includes('shared-id')).id }, ANN)
    await work(other, second.parked)
  }
  await other.close()
}

// Debezium's slot is noted and then dropped, so a message is kept.
if (pool) {
  await pool.query('create publication outbox for table effectively_once.outbox')
  await pool.query("select pg_create_logical_replication_slot('outbox', 'pgoutput')")
  const captured = createOnce({ store: storeOf(), outbox: { readBy: 'debezium', slot: 'outbox' } })
  await captured.check()
  await pool.query("select pg_drop_replication_slot('outbox')")
  await send(captured, { topic: 'kept', payload: { n: 3 } })
  await captured.close()
}

await send(once, { topic: 'pending', orderingKey: 'order-7', headers: { tenant: 'acme' }, payload: { orderId: 7 } })
await sealed.stop()

// A blocked event loop raises the limit of heartbeats.
if (db) {
  const endsAtMs = Date.now() + 7_000
  await once.transaction(operation('blocking'), () => { while (Date.now() < endsAtMs); })
  await until(() => db.collection('effectively_once.heartbeat').findOne({ _id: 'raised limit' }))
}

// The cookies of a form count for one minute, so they are written near the end.
{
  const signIn = () => new Response(null, { status: 303, headers: { location: '/', 'set-cookie': 'session=s-1' } })
  const form = http.idempotency(once, { scope: () => 'shop', operation: 'POST /form', form: true }, signIn)
  await post(form, '/form', {}, new URLSearchParams({ idempotency_key: '6f1c2a9e-41d7-4b0a-9c55-0e8d7b3a2f64' }))
}

// The process dies during all of the following work.
{
  // It owns the partition 0 of a log.
  const broker = memoryBroker()
  broker.queue('log', { topics: [] })
  const source = broker.source('log')
  const subscribe = async (options, signal) => (await options.onPart('0', '41'), source.subscribe(options, signal))
  await once.consumer({ name: 'log', source: { ...source, name: 'log', subscribe }, handle() {} }).start()

  // It has stored an expired job, and is about to park it.
  const store = storeOf()
  const parking = signal()
  store.jobs.park = () => (parking.resolve(), forever())
  const unparked = createOnce({ store }).define('unparked', { handler: fail, whenExpired: 'keep' })
  unparked.start({ ...operation('unparked', 1), madeAt: new Date('2020-01-01') })
  await parking.promise

  // It waits for a provider. A record keeps the key that the provider got.
  const called = signal()
  const call = (_, { idempotencyKey }) => (called.resolve(idempotencyKey), forever())
  job('calling', { handler: (op) => op.effect('charge', { request: null, delivery: 'keyed', timeoutMs: 60_000, call }) }).run(operation('calling'))
  const key = await called.promise
  await once.transaction(operation('provider'), () => key)

  // It has the only place of a limited kind.
  const placed = signal()
  await once.worker({ kinds: [await started(once, 'placed', () => (placed.resolve(), forever()), { limit: { concurrency: 1 } })] }).start()
  await placed.promise

  // It has the only place of a shared limit.
  const shared = signal()
  await once.worker({ kinds: [await started(once, 'sharing', () => (shared.resolve(), forever()), { limit: { name: 'printer', concurrency: 1 } })] }).start()
  await shared.promise

  // A call has emitted a part of its output.
  for (const [by, suffix] of [[once, ''], [createOnce({ store: storeOf(), encryption: keys(1), secrets: keys(2) }), '-sealed']]) {
    const emitted = signal()
    tried(by, `interrupted${suffix}`, async (op) => {
      await model(op, 'before', () => emit(op, 'kept'))
      await model(op, 'model', () => emit(op, 'half').then(emitted.resolve).then(forever), { timeoutMs: 60_000 })
    })
    await emitted.promise
  }

  // A request has locked a document, and one on another client polls for that lock.
  if (db) {
    await db.collection('stock').insertOne({ _id: 'seats', left: 7 })
    const sell = (_, { tx }) => tx.collection('stock').findOne({ _id: 'seats' }).then(() => tx.collection('stock').updateOne({ _id: 'seats' }, { $inc: { left: -1 } })).then(forever)
    for (const n of [1, 2]) {
      const route = http.idempotency(createOnce({ store: mongodb(new MongoClient(url).db()) }), { scope: () => 'shop', operation: 'POST /seats' }, sell)
      post(route, '/seats', json(`key of the seat ${n}`), '{}')
    }
    await until(() => db.collection('effectively_once.operation').findOne({ _id: /^waits:/ }))
  }

  // On PostgreSQL, a worker claims ahead after twenty short jobs.
  let runs = 0
  const short = job('short', { handler: () => void (++runs === 26 && process.exit()) })
  await short.startMany(Array.from({ length: 30 }, (_, n) => ({ scope: 'short', key: `job ${n}`, payload: n })))
  await once.worker({ kinds: [short], concurrency: 1 }).start()
}
