// Wrote halfway.sql and halfway.jsonl with the build of d743236 (scripts/docs/freeze-data.ts).
import { spawn } from 'node:child_process'
import { once as next } from 'node:events'
import { createServer } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { createOnce, notApplied, rejected } from 'effectively-once'
import { idempotency } from 'effectively-once/fetch'
import { mongodb } from 'effectively-once/mongodb'
import { postgres } from 'effectively-once/postgres'
import { memoryBroker } from 'effectively-once/testing'
import { signedPost, standardWebhooks } from 'effectively-once/webhooks'
import { MongoClient } from 'mongodb'
import pg from 'pg'
import { defineJobs, NAP_MS } from './halfway-shop.mjs'

const url = process.env.DATABASE_URL
const db = url.startsWith('mongodb:') ? new MongoClient(url).db() : undefined
const pool = db ? undefined : new pg.Pool({ connectionString: url })
const open = (options) => createOnce({ store: db ? mongodb(db) : postgres(pool), quiet: true, ...options })
const ENCRYPTION = { current: 'a', keys: { a: new Uint8Array(32).fill(1) } }
const operation = (key, payload = null) => ({ scope: ['shop', key], key: `key of ${key}`, payload })
const status = (code) => new Response(null, { status: code })
const returned = (statusCode) => ({ data: null, error: { statusCode } })

/** The responses of calls that take no effect, in their order. */
const FAILURES = {
  'returned-401 mail': [returned(401)],
  'returned-422 mail': [returned(422)],
  'failed-at-mollie charge': [{ id: 'tr_1', status: 'failed' }],
  'failed-at-adyen charge': [{ pspReference: 'A1', resultCode: 'Refused' }],
  'caught-402 charge': [status(402)],
  'charge-throttled charge': [status(429)],
  'refund-was-refused refund': [status(400)],
  'key-unread-throttled charge': [status(429)],
  'looked-once-of-two charge': [status(504)],
  'looked-and-throttled charge': [status(504), status(429)],
  'proved-early charge': [status(504)],
}
/** These calls take effect, and their response is lost. */
const LOST = /^((charge-(in-doubt|reconciled)|key-(sent|unread|own)|looked-too-early) charge|(compensation-in-doubt|refund-in-doubt) refund|reversal-in-doubt reverse)$/

/** The calls that have taken effect. */
const effects = []
const provider = {
  send(job, step, key = null) {
    const call = `${job} ${step}`
    if (call in FAILURES) return FAILURES[call].shift() ?? process.exit(1)
    effects.push({ job, step, key })
    return LOST.test(call) ? status(504) : step === 'intent' ? { id: `pi_${job}`, status: 'requires_action' } : { id: `${job}.${step}` }
  },
  look: () => notApplied(),
  seat: () => Promise.reject(new Error('another order holds the seat')),
}
const once = open()
const shopWith = (provider) => defineJobs(once, { provider, rejected, upgrade: () => ({}) })

// This process is killed when all of its jobs have sent their charge.
if (process.argv[2]) {
  const names = process.argv.slice(2)
  const send = (job, step, key) => {
    if (effects.push({ job, step, key }) === names.length) process.send(effects)
    return new Promise(() => {})
  }
  const kinds = shopWith({ send })
  await once.worker({ kinds: names.map((name) => kinds[name]) }).start()
  await new Promise(() => {})
}

await once.migrate()
const kinds = shopWith(provider)
/** Makes one attempt. */
const attempt = (kind, payload) => kind.run({ ...kind.job(payload), payload }).catch(() => {})

for (const [name, kind] of Object.entries(kinds)) {
  if (name.endsWith('.refund')) continue
  await kind.add('order-7')
  if (name.startsWith('crashed')) continue
  if (/^(refunded|refund-was-|not-refunded)/.test(name)) await kind.deliver('order-7', 'paid', `${name}.payment`)
  await attempt(kind, 'order-7')
  if (/^(refund-(done|in-doubt|unsent)|reversal-in-doubt)$/.test(name)) await attempt(kinds[`${name}.refund`], { id: `${name}.pay` })
}
await sleep(1_100)
for (const name of ['looked-once-of-two', 'looked-too-early', 'looked-and-throttled']) await attempt(kinds[name], 'order-7')
await once.admin.resolve({ ...kinds['proved-early'].job('order-7'), effect: 'charge' }, notApplied(), { actor: 'ann', reason: 'ticket 9', againstEvidence: true })

// A job that has crashed twice runs alone.
const TWO = ['crashed-thrice', 'crashed-beside']
for (const names of [TWO, TWO, ['crashed-thrice'], ['crashed-once']]) {
  const child = spawn(process.execPath, [process.argv[1], ...names], { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
  const [sent] = await next(child, 'message')
  child.kill('SIGKILL')
  await next(child, 'exit')
  effects.push(...sent.filter(({ key }) => !effects.some((effect) => effect.key === key)))
}

// An encrypted kind beside a plain one, and all data encrypted without `secrets`.
const mixed = open()
const unsalted = open({ encryption: ENCRYPTION })
const napping = async (op, { email }) => {
  const to = await op.effect('mail', { request: email, delivery: 'at-most-once', call: () => email })
  await op.sleep('nap', NAP_MS)
  return to
}
for (const [by, name, options] of [[mixed, 'own-keys', { encryption: ENCRYPTION }], [mixed, 'plain', { encryption: null }], [unsalted, 'unsalted', {}]]) {
  const kind = by.define(name, { ...options, handler: napping })
  await kind.run(operation(name, { email: 'ann@example.com' })).catch(() => {})
}
await unsalted.transaction(operation('card', { card: '4242' }), () => 'saved')
await unsalted.run(operation('run', { email: 'ann@example.com' }), (op) => op.memo('number', () => 17).then(provider.seat)).catch(() => {})
const route = idempotency(unsalted, { scope: () => 'shop', operation: 'POST /orders', writes: 'none' }, () => Response.json({ id: 7 }, { status: 201 }))
await route(new Request('http://shop.test/orders', { method: 'POST', headers: { 'content-type': 'application/json', 'idempotency-key': '"key of the order"' }, body: '{"cents":4200}' }))
const broker = memoryBroker()
broker.queue('billing', { topics: [] }).push({ id: 'applied', topic: 't', orderingKey: null, payload: '{"id":"applied"}', contentType: 'application/json', headers: {}, createdAtMs: Date.now() })
const consumer = unsalted.consumer({ name: 'billing', source: broker.source('billing'), handle() {} })
await consumer.start()
await consumer.drain()
await consumer.stop()

// The process dies while a schedule and a relay live.
const schedule = once.schedule('monthly', { cron: '0 3 1 * *', kind: once.define('bill', { handler() {} }), payload: null })
await schedule.start()
await once.relay({ broker: memoryBroker() }).start()
await sleep(500)

// The receiver of a webhook is down.
let webhookId
const receiver = createServer((request, response) => ((webhookId = request.headers['webhook-id']), response.writeHead(503).end()))
await next(receiver.listen(0, '127.0.0.1'), 'listening')
const signer = standardWebhooks({ secrets: `whsec_${btoa('the secret of the merchant')}` })
const post = (op) => op.effect('post', { ...signedPost(signer, `http://127.0.0.1:${receiver.address().port}`, { order: 7 }, { publicOnly: false }), patienceMs: 0 })
await once.define('post', { handler: post }).run(operation('post')).catch(() => {})

await once.transaction(operation('provider'), () => ({ effects, webhookId }))
process.exit()
