/** Webhook routes on PostgreSQL, without a server: what runs, what is stored, and what the provider gets. */
import { randomBytes, randomUUID } from 'node:crypto'
import { brotliCompressSync, deflateRawSync, deflateSync, gzipSync } from 'node:zlib'
import type pg from 'pg'
import { afterAll, beforeAll, beforeEach, expect, expectTypeOf, onTestFinished, test } from 'vitest'
import { gatewayWebhook, webhook } from '../../../src/adapters/frameworks/fetch/index.ts'
import {
  adyen,
  custom,
  github,
  type StripeEvent,
  type StripeSnapshotEvent,
  shopify,
  slack,
  standardWebhooks,
  stripe,
  svix,
  twilio,
  type WebhookHandler,
} from '../../../src/adapters/webhooks/index.ts'
import { createOnce, type LiveOnce, rejected, type Warning } from '../../../src/index.ts'
import { memory } from '../../../tools/testing/index.ts'
import { columnsWith } from '../../support/dump.ts'
import { eventually } from '../../support/eventually.ts'
import { Latch } from '../../support/http/latch.ts'
import {
  ADYEN_KEY,
  adyenItem,
  adyenPost,
  githubPost,
  SECRET,
  seconds,
  slackPost,
  stripePost,
} from '../../support/http/signers.ts'
import { insertOrder, type OrdersDatabase, openOrdersDatabase } from '../../support/scenes/orders-database.ts'
import { advance } from '../../support/tables.ts'

const DAY_MS = 86_400_000
const from = stripe({ secrets: SECRET })
const book: WebhookHandler<pg.PoolClient, unknown> = ({ id }, { tx }) => insertOrder(tx, id)

let db: OrdersDatabase
let once: LiveOnce<pg.PoolClient>
let warnings: Warning[]
let id: string

const anotherOnce = () => db.once({ idleTimeoutMillis: 200 }, {}, { onEvent: (warning) => warnings.push(warning) })
const logged = (code: string) => warnings.find((warning) => warning.code === code)?.message

beforeAll(async () => {
  db = await openOrdersDatabase()
})
beforeEach(() => {
  warnings = []
  once = anotherOnce()
  id = randomUUID()
})
afterAll(() => db.close())

type Route = (request: Request) => Promise<Response>
type Sent = { readonly headers: Record<string, string>; readonly body: string | Buffer }

const post = (route: Route, { headers, body }: Sent) =>
  route(new Request('http://127.0.0.1/hook', { method: 'POST', headers, body: body as string }))

/** For example `200` or `200 replayed`. */
async function deliver(route: Route, sent: Sent): Promise<string> {
  const { status, headers } = await post(route, sent)
  return headers.has('idempotent-replayed') ? `${status} replayed` : String(status)
}

async function records(): Promise<number> {
  return (await db.admin.query('select count(*)::int as n from effectively_once.operation')).rows[0].n
}

test('R37, R64, I3: a repeat with another time and other members gets the first 2xx, on the last day of the provider too', async () => {
  const route = webhook(once, { from }, async (event, context) => {
    await book(event, context)
    return { status: 201, body: { booked: event.id } }
  })
  expect(await deliver(route, stripePost({ id, pending_webhooks: 2 }))).toBe('201')
  await advance(db.admin, 31 * DAY_MS)
  await once.admin.purge()
  const again = await post(route, stripePost({ id, pending_webhooks: 1 }, { time: seconds() - 9 }))
  expect([again.status, await again.json(), await db.count(id)]).toEqual([201, { booked: id }, 1])
  expect(warnings).toEqual([])
})

test("R39: a retention below the provider's schedule is refused with both numbers", () => {
  expect(() => webhook(once, { from, retentionMs: DAY_MS }, book)).toThrow(/86400000.*2592000000/)
})

test("R39: the provider's schedule is the route's horizon", async () => {
  webhook(once, { from }, book)
  expect(await once.admin.horizons()).toMatchObject([
    { entryPoint: 'Route "webhook stripe"', retentionMs: 35 * DAY_MS, horizonMs: 30 * DAY_MS },
  ])
  const secrets = ADYEN_KEY
  const others = [github, shopify, slack, adyen, standardWebhooks, svix].map((provider) => provider({ secrets }))
  for (const other of [...others, twilio({ secrets, url: 'https://shop.example' })])
    webhook(once, { from: other }, book)
  const margins = (await once.admin.horizons()).map(({ retentionMs, horizonMs }) => retentionMs - horizonMs)
  expect(margins.filter((ms) => ms >= 5 * DAY_MS)).toHaveLength(8)
})

test('R39: an event older than the retention runs with a warning, or is kept until one redrive applies it', async () => {
  const old = (eventId: string) => stripePost({ id: eventId, created: seconds() - 40 * 86_400 })
  const onMemory = createOnce({ store: memory(), onEvent: (warning) => warnings.push(warning) })
  const ran: string[] = []
  const routeWith = (whenExpired: 'report' | 'keep') =>
    webhook(onMemory, { from, whenExpired, writes: 'none' }, (event) => ran.push(event.id))
  expect(await deliver(routeWith('report'), old('reported'))).toBe('200')
  expect(logged('expired-applied')).toContain('may be a repeat')

  const route = routeWith('keep')
  expect(await deliver(route, old('reported'))).toBe('200 replayed')
  expect([await deliver(route, old('kept')), await deliver(route, old('kept')), ran]).toEqual([
    '202',
    '202',
    ['reported'],
  ])
  const [parked] = await onMemory.admin.unfinished()
  expect(parked).toMatchObject({ state: 'parked', reason: 'expired' })
  await onMemory.admin.redrive({ id: parked?.id ?? '' }, { actor: 'test', reason: 'is new' })
  const worker = onMemory.worker({ kinds: [route.parked] })
  onTestFinished(() => worker.stop())
  await worker.start()
  await worker.drain()
  expect([await deliver(route, old('kept')), ran]).toEqual(['200 replayed', ['reported', 'kept']])
})

test('B91: a duplicate in this and in another process waits for the first delivery, and gets its 2xx', async () => {
  const latch = new Latch()
  const route = webhook(once, { from }, async (event, context) => {
    await book(event, context)
    await latch.wait()
  })
  const first = deliver(route, stripePost({ id }))
  await latch.reached
  const impatient = webhook(anotherOnce(), { from, waitMs: 1 }, book)
  const others = [route, webhook(anotherOnce(), { from }, book)].map((to) => deliver(to, stripePost({ id, other: 1 })))
  expect(await deliver(impatient, stripePost({ id }))).toBe('503')
  latch.open()
  expect(await Promise.all([first, ...others])).toEqual(['200', '200 replayed', '200 replayed'])
  expect(await db.count(id)).toBe(1)
})

test.each([
  ['throws', '500', () => Promise.reject(Object.assign(new Error('no'), { status: 200 }))],
  ['catches a failed statement', '500', (tx: pg.PoolClient) => tx.query('select 1/0').catch(() => {})],
  ['returns a 4xx', '409', () => new Response(null, { status: 409 })],
  ['returns a header that cannot be sent', '500', () => ({ status: 200, headers: { a: 'b\nc' } })],
])('B94: if the handler %s, nothing is stored and the next delivery runs', async (_name, status, fail) => {
  let runs = 0
  const route = webhook(once, { from }, async (event, context) => {
    await book(event, context)
    return runs++ === 0 ? await fail(context.tx) : undefined
  })
  expect([await deliver(route, stripePost({ id })), await db.count(id)]).toEqual([status, 0])
  expect([await deliver(route, stripePost({ id })), await db.count(id)]).toEqual(['200', 1])
})

test('a handler that met a deadlock runs again in the same delivery', async () => {
  let runs = 0
  const route = webhook(once, { from }, async (event, context) => {
    await book(event, context)
    if (runs++ === 0) await context.tx.query("do $$ begin raise using errcode = '40P01'; end $$")
  })
  expect([await deliver(route, stripePost({ id })), await db.count(id)]).toEqual(['200', 1])
})

test('a rejected event is rolled back, acknowledged, and does not run again', async () => {
  const route = webhook(once, { from }, async (event, context) => {
    await book(event, context)
    return rejected('unknown order')
  })
  expect([await deliver(route, stripePost({ id })), await deliver(route, stripePost({ id }))]).toEqual([
    '200',
    '200 replayed',
  ])
  expect(await db.count(id)).toBe(0)
})

test('B96: a job that starts in the transaction is answered 202, and so is the repeat', async () => {
  const slow = once.define('slow', { handler: async () => {} })
  const route = webhook(once, { from }, (event, { tx }) => slow.startIn(tx, { scope: 's', key: event.id, payload: 1 }))
  expect([await deliver(route, stripePost({ id })), await deliver(route, stripePost({ id }))]).toEqual([
    '202',
    '202 replayed',
  ])
  expect(await slow.start({ scope: 's', key: id, payload: 1 })).toBe('exists')
})

test('R05: refused, unhandled and skipped posts and handshakes store nothing, and the log has the causes of refusals', async () => {
  const before = await records()
  const route = webhook(once, { from: stripe({ secrets: SECRET, live: true }) }, { paid: book })
  expect(await deliver(route, stripePost({ id }, { secret: 'whsec_other' }))).toBe('401')
  expect(await deliver(route, stripePost({ id }, { time: seconds() + 420 }))).toBe('401')
  for (const blank of [undefined, null, '', '  ']) expect(await deliver(route, stripePost({ id: blank }))).toBe('400')
  expect(await deliver(route, stripePost({ id, type: null }))).toBe('400')
  for (const type of ['other', 'constructor']) expect(await deliver(route, stripePost({ id, type }))).toBe('200')
  expect(await deliver(route, stripePost({ id, livemode: false }))).toBe('200')
  const bot = webhook(once, { from: slack({ secrets: SECRET }) }, book)
  const challenge = slackPost('{"type":"url_verification","challenge":"c-1"}')
  expect(await (await post(bot, challenge)).json()).toEqual({ challenge: 'c-1' })
  expect(await (await post(bot, { ...challenge, headers: {} })).text()).not.toContain('c-1')
  expect(await records()).toBe(before)

  expect(logged('webhook-signature')).toMatch(/^webhook stripe.* answered 401\. The signature matches none/)
  expect(logged('webhook-clock')).toMatch(/\d+ s ahead of this server's clock/)
  expect(logged('webhook-unreadable')).toContain('no id in the member id of the body')
  expect(await deliver(route, stripePost({ id, livemode: true }))).toBe('200')
  expect(await db.count(id)).toBe(1)
})

test('the same id of other providers, scopes, endpoints and accounts is another event', async () => {
  const named = webhook(once, { from: stripe({ secrets: { a: SECRET, b: 'whsec_b' } }), scope: 'eu' }, book)
  const plain = webhook(once, { from }, book)
  const deliveries: readonly (readonly [Route, Sent])[] = [
    [plain, stripePost({ id })],
    [plain, stripePost({ id, account: 'acct_1' })],
    [webhook(once, { from, scope: () => 'us' }, book), stripePost({ id })],
    [named, stripePost({ id })],
    [named, stripePost({ id }, { secret: 'whsec_b' })],
    [webhook(once, { from: github({ secrets: SECRET }) }, book), githubPost(id, 'push', '{}')],
  ]
  for (const expected of ['200', '200 replayed']) {
    for (const [route, sent] of deliveries) expect(await deliver(route, sent)).toBe(expected)
  }
  expect(await db.count(id)).toBe(deliveries.length)
})

test('a second route of a provider with another secret needs a scope', () => {
  webhook(once, { from }, book)
  expect(() => webhook(once, { from: stripe({ secrets: 'whsec_b' }) }, book)).toThrow('a scope of its own')
})

test('in a rolling deploy an event takes effect once, whether the servers or the provider get the new secret first', async () => {
  const routeWith = (secrets: string[]) => webhook(anotherOnce(), { from: stripe({ secrets }) }, book)
  const [old, both, fresh] = [routeWith([SECRET]), routeWith(['whsec_new', SECRET]), routeWith(['whsec_new'])]
  const signedNew = (eventId: string) => stripePost({ id: eventId }, { secret: 'whsec_new' })
  const serversFirst = [deliver.bind(null, both, stripePost({ id })), deliver.bind(null, fresh, signedNew(id))]
  const providerFirst = [old, both, fresh].map((route) => deliver.bind(null, route, signedNew(`${id}-2`)))
  const statuses: string[] = []
  for (const delivery of [...serversFirst, ...providerFirst]) statuses.push(await delivery())
  expect(statuses).toEqual(['200', '200 replayed', '401', '200', '200 replayed'])
})

test('a repeat gets a 2xx from a process that lacks the keys of the first', async () => {
  const keys = { current: 'a', keys: { a: randomBytes(32) } }
  const first = webhook(db.once({}, {}, { secrets: keys }), { from, encryption: keys, writes: 'none' }, () => ({
    status: 200,
    body: 'secret',
  }))
  expect(await deliver(first, stripePost({ id }))).toBe('200')
  const again = await post(webhook(once, { from }, book), stripePost({ id }))
  expect([again.status, await again.text(), await db.count(id)]).toEqual([200, '', 0])
})

test('an id that is too long for a key, or has control characters, still names one event', async () => {
  const route = webhook(once, { from }, (_event, { tx }) => insertOrder(tx, id))
  const ids = [`${'x'.repeat(300)}1`, `${'x'.repeat(300)}2`, 'a\0b']
  for (const long of [...ids, ...ids]) await deliver(route, stripePost({ id: long }))
  expect(await db.count(id)).toBe(3)
})

test('a compressed post and its plain retry are one event; damaged and oversized ones are refused', async () => {
  const route = webhook(once, { from, bodyBytesMax: 10_000 }, book)
  const plain = stripePost({ id })
  const gzip = (body: Buffer) => ({ headers: { ...plain.headers, 'content-encoding': 'gzip' }, body })
  expect(await deliver(route, gzip(gzipSync(plain.body)))).toBe('200')
  expect(await deliver(route, plain)).toBe('200 replayed')
  expect(await deliver(route, gzip(gzipSync(plain.body).subarray(0, 30)))).toBe('400')
  expect(await deliver(route, gzip(gzipSync(Buffer.alloc(1_000_000))))).toBe('413')
  expect(logged('webhook-too-large')).toMatch(/limit is 10000.*bodyBytesMax/)
})

test.for([
  ['deflate', deflateSync, '200'],
  ['deflate', deflateRawSync, '200'],
  ['gzip, br', (body: Buffer) => brotliCompressSync(gzipSync(body)), '200'],
  ['identity, gzip', gzipSync, '200'],
  ['utf-8', (body: Buffer) => body, '200'],
  ['deflate', (body: Buffer) => Buffer.concat([deflateRawSync(body), body]), '400'],
] as const)('a post with the coding %s is read whole or refused (%#)', async ([coding, compress, status]) => {
  const { headers, body } = stripePost({ id })
  const post = { headers: { ...headers, 'content-encoding': coding }, body: compress(Buffer.from(body)) }
  expect(await deliver(webhook(once, { from }, book), post)).toBe(status)
})

test('behind a gateway, text and Base64 with other spellings of the headers are one event', async () => {
  const handler = gatewayWebhook(once, { from }, book)
  const { body, headers } = stripePost({ id, name: 'Zoë' })
  expect((await handler({ httpMethod: 'POST', headers, body })).statusCode).toBe(200)
  const encoded = { body: Buffer.from(body).toString('base64'), isBase64Encoded: true }
  expect(await handler({ ...encoded, headers: { 'Stripe-Signature': headers['stripe-signature'] } })).toMatchObject({
    statusCode: 200,
    headers: { 'idempotent-replayed': 'true' },
  })
})

test('I15: a failing event of a batch holds back no other, is parked after failuresMax deliveries, and a redrive applies it once', async () => {
  let isBroken = true
  const route = webhook(once, { from: adyen({ secrets: ADYEN_KEY }), failuresMax: 3 }, async ({ payload }, { tx }) => {
    await insertOrder(tx, payload.pspReference)
    if (isBroken && payload.pspReference === `${id}-b`) throw new Error('broken')
  })
  const references = ['a', 'b', 'c'].map((letter) => `${id}-${letter}`)
  const batch = adyenPost(...references.map((reference) => adyenItem(reference)))
  const counts = () => Promise.all(references.map((reference) => db.count(reference)))
  expect([await deliver(route, batch), await counts()]).toEqual(['500', [1, 0, 1]])
  expect([await deliver(route, batch), await deliver(route, batch)]).toEqual(['500', '202'])
  expect(await (await post(route, batch)).text()).toBe('[accepted]')
  expect(logged('webhook-parked')).toContain('webhook.adyen after 3 failures')

  const [parked, ...others] = await once.admin.unfinished()
  expect([parked?.state, others]).toEqual(['parked', []])
  isBroken = false
  await once.admin.redrive({ id: parked?.id ?? '' }, { actor: 'test', reason: 'mended' })
  const worker = once.worker({ kinds: [route.parked] })
  onTestFinished(() => worker.stop())
  await worker.start()
  await eventually('the parked event is applied', async () => (await counts())[1] === 1)
  expect([await deliver(route, batch), await counts()]).toEqual(['200 replayed', [1, 1, 1]])
})

test('an id function that throws fails only its own event, and no event without a handler', async () => {
  const own = custom({
    name: 'own',
    signature: 'none',
    events: ({ payload }) => payload,
    id: ({ payload }) => payload.order.id,
    type: ({ payload }) => payload.kind.name,
  })
  const route = webhook(once, { from: own }, { paid: book })
  const kind = { name: 'paid' }
  expect(await deliver(route, own.sign([{ kind: { name: 'ping' } }]))).toBe('200')
  expect(await deliver(route, own.sign([{ kind }, { kind, order: { id } }]))).toBe('500')
  expect([await deliver(route, own.sign([{ order: { id } }])), await db.count(id)]).toEqual(['500', 1])
  expect(logged('route-error')).toContain('TypeError')
})

test("a parked event is not applied by the handler of another route, although their jobs' kind has one name", async () => {
  const onMemory = createOnce({ store: memory(), quiet: true })
  const ran: string[] = []
  const routeOf = (name: string) =>
    webhook(onMemory, { from, failuresMax: 1, scope: (event) => [name, event.id] }, () => {
      if (ran.push(name) === 1) throw new Error('broken')
    })
  const [billing, mail] = [routeOf('billing'), routeOf('mail')]
  expect(await deliver(billing, stripePost({ id }))).toBe('202')
  for (const route of [mail, billing]) {
    const [parked] = await onMemory.admin.unfinished()
    await onMemory.admin.redrive({ id: parked?.id ?? '' }, { actor: 'test', reason: 'mended' })
    const worker = onMemory.worker({ kinds: [route.parked] })
    await worker.start()
    await worker.drain()
    await worker.stop()
    expect(ran).not.toContain('mail')
  }
  expect(ran).toEqual(['billing', 'billing'])
})

test('a parked event whose scope came from a header is applied by a redrive', async () => {
  const onMemory = createOnce({ store: memory(), quiet: true })
  let runs = 0
  const scope = ({ headers }: { headers: Record<string, string | undefined> }) => headers['x-shop'] ?? 'main'
  const route = webhook(onMemory, { from, failuresMax: 1, scope }, () => {
    if (++runs === 1) throw new Error('broken')
  })
  await deliver(route, from.sign({ id }, { headers: { 'x-shop': 'eu' } }))
  const [parked] = await onMemory.admin.unfinished()
  await onMemory.admin.redrive({ id: parked?.id ?? '' }, { actor: 'test', reason: 'mended' })
  const worker = onMemory.worker({ kinds: [route.parked] })
  onTestFinished(() => worker.stop())
  await worker.start()
  await worker.drain()
  expect(runs).toBe(2)
})

test('on the memory store, posts that name only a payment run once for each state that was fetched', async () => {
  let refunded = 0
  const payments = custom({
    name: 'payments',
    signature: 'none',
    events: async ({ payload }) => [{ id: String(payload.id), refunded }],
    id: ({ payload }) => [payload.id, payload.refunded],
  })
  const ran: string[] = []
  const route = webhook(createOnce({ store: memory() }), { from: payments, writes: 'none' }, (event) =>
    ran.push(event.id),
  )
  for (refunded of [0, 0, 20, 20, 50, 50]) {
    await deliver(route, { headers: { 'content-type': 'application/x-www-form-urlencoded' }, body: 'id=tr_1' })
  }
  expect(ran).toEqual(['tr_1:0', 'tr_1:20', 'tr_1:50'])
})

test("the types tell Stripe's thin events from the others", async () => {
  const route = webhook(
    once,
    { from },
    {
      'invoice.paid': ({ payload }) => expectTypeOf(payload).toEqualTypeOf<StripeSnapshotEvent>(),
      'v1.meter.failed': ({ payload }, { tx }) => {
        expectTypeOf(payload).toEqualTypeOf<StripeEvent>()
        return insertOrder(tx, payload.object === 'v2.core.event' ? (payload.related_object?.id ?? '') : '')
      },
    },
  )
  const thin = stripePost({ id, object: 'v2.core.event', type: 'v1.meter.failed', related_object: { id } })
  expect([await deliver(route, thin), await deliver(route, thin), await db.count(id)]).toEqual([
    '200',
    '200 replayed',
    1,
  ])
})

test('a parked event is encrypted, keeps its large integers, and is applied by a redrive', async () => {
  const keys = { current: 'a', keys: { a: randomBytes(32) } }
  const own = db.once({}, {}, { encryption: keys, secrets: keys, quiet: true })
  const seen: unknown[] = []
  const route = webhook(own, { from: github({ secrets: SECRET }), failuresMax: 1, writes: 'none' }, ({ payload }) => {
    if (seen.push(payload) === 1) throw new Error('broken')
  })
  expect(await deliver(route, githubPost(id, 'push', '{"card":"4242424242424242","n":9007199254740993}'))).toBe('202')
  expect(await columnsWith(db.admin, '4242424242424242')).toEqual([])

  const parked = (await own.admin.unfinished()).find(({ kind }) => kind === 'webhook.github')
  await own.admin.redrive({ id: parked?.id ?? '' }, { actor: 'test', reason: 'mended' })
  const worker = own.worker({ kinds: [route.parked] })
  onTestFinished(() => worker.stop())
  await worker.start()
  await eventually('the parked event is applied', () => seen.length === 2)
  expect(seen[1]).toEqual({ card: '4242424242424242', n: 9007199254740993n })
})

test.each(['report', 'refuse'] as const)(
  'with weakKeys %s, a failed or an old event whose id is a small number is parked like any other',
  async (weakKeys) => {
    const own = createOnce({ store: memory(), weakKeys, onEvent: (warning) => warnings.push(warning) })
    const counting = custom({
      name: 'erp',
      secrets: SECRET,
      signature: { header: 'x-sig' },
      id: ({ payload }) => payload.id,
      time: ({ payload }) => payload.at,
    })
    const route = webhook(own, { from: counting, failuresMax: 1, whenExpired: 'keep' }, () => {
      throw new Error('broken')
    })
    expect(await deliver(route, counting.sign({ id: 7, at: new Date() }))).toBe('202')
    expect(await deliver(route, counting.sign({ id: 8, at: new Date(Date.now() - 400 * DAY_MS) }))).toBe('202')
    expect([(await own.admin.unfinished()).length, logged('weak-key')]).toEqual([2, undefined])
  },
)

test('a repeat of an erased event gets 200 without the first body, and does not run', async () => {
  const route = webhook(once, { from, scope: () => ['shop', id] }, async (event, context) => {
    await book(event, context)
    return Response.json({ name: 'Ada' })
  })
  expect(await (await post(route, stripePost({ id }))).json()).toEqual({ name: 'Ada' })
  await once.admin.erase({ scope: ['shop', id] }, { actor: 'test', reason: 'asked for it' })
  const again = await post(route, stripePost({ id }))
  expect([again.status, await again.text(), await db.count(id)]).toEqual([200, '', 1])
})

test('a custom provider answers its handshake and acknowledges in its own words, and a conflict parks nothing', async () => {
  const own = custom({
    name: 'own',
    secrets: SECRET,
    signature: { header: 'x-sig', timestamp: { header: 'x-time' } },
    id: 'body-hash',
    handshake: ({ payload }) => (payload.ping === undefined ? undefined : { status: 200, body: payload.ping }),
    acknowledgement: { status: 200, body: 'OK' },
  })
  const route = webhook(once, { from: own, failuresMax: 1 }, async ({ payload }, { tx }) => {
    if (payload.conflict === true) await tx.query("do $$ begin raise using errcode = '40001'; end $$")
    await insertOrder(tx, id)
  })
  const textOf = async (payload: object) => await (await post(route, own.sign(payload))).text()
  expect([await textOf({ ping: 'p' }), await textOf({ id }), await textOf({ id })]).toEqual(['p', 'OK', 'OK'])
  expect([await deliver(route, own.sign({ conflict: true })), await db.count(id)]).toEqual(['503', 1])
})
