/** The events of routes and webhooks. */
import http from 'node:http'
import express from 'express'
import { expect, onTestFinished, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/express/index.ts'
import { webhook } from '../../../src/adapters/frameworks/fetch/index.ts'
import { custom, stripe } from '../../../src/adapters/webhooks/index.ts'
import { createOnce, rejected } from '../../../src/index.ts'
import { type MemoryTx, memory } from '../../../tools/testing/index.ts'
import { heard } from '../../support/heard.ts'
import type { Adapter, Route } from '../../support/http/adapter.ts'
import { listen, nodeAdapter } from '../../support/http/adapters/node.ts'
import { type Sent, send } from '../../support/http/client.ts'
import { ADAPTERS } from '../../support/http/everywhere.ts'
import { Latch } from '../../support/http/latch.ts'
import { SECRET, stripePost } from '../../support/http/signers.ts'
import { sampleNow } from '../../support/process-rows.ts'

const MARKER = 'zebra'
const PATH = `/shops/${MARKER}/orders?coupon=${MARKER}`
const ROUTE = 'POST /shops/:shop/orders'

function setUp(identify = false) {
  const store = memory()
  const once = createOnce({ store, quiet: true, identify })
  const seen = heard(once)
  onTestFinished(() => {
    expect(seen.open).toBe(0)
    if (!identify) expect(JSON.stringify(seen.events)).not.toContain(MARKER)
  })
  return { store, once, seen }
}

async function serve(adapter: Adapter, { once }: ReturnType<typeof setUp>, route: Omit<Route<MemoryTx>, 'path'>) {
  const options = { writes: 'none', ...route.options } as const
  const served = await adapter.serve(once, [{ ...route, options, path: '/shops/:shop/orders' }])
  onTestFinished(() => served.close())
  return (key: string | undefined, status = 201, more?: Partial<Sent>) => {
    const body = JSON.stringify({ status, note: MARKER })
    return send(served.port, { path: PATH, tenant: MARKER, body, ...(key && { key: `${MARKER}-${key}` }), ...more })
  }
}

const lines = (...texts: readonly string[]) => texts.map((text) => text.replace('%', ROUTE))

test.each(ADAPTERS)('on $name each request gives one event, and its handler runs inside its span', async (adapter) => {
  const scene = setUp()
  const { seen } = scene
  const spans = new Set<unknown>()
  const post = await serve(adapter, scene, {
    options: { bodyBytesMax: 1_024 },
    async handler({ body }) {
      const { status } = JSON.parse(await body())
      spans.add(seen.spans())
      if (status === 500) throw new Error(MARKER)
      return { status }
    },
  })
  for (const status of [201, 201, 201, 202]) await post('a', status)
  await post('b', 402)
  await post('c', 500)
  await post(undefined)
  await post('d', 201, { body: JSON.stringify([MARKER.repeat(1_000)]) })
  expect(seen.take()).toEqual([
    ...lines('route.succeeded %', 'route.replayed %', 'route.replayed %', 'route.mismatch % IDEMPOTENCY_KEY_REUSED'),
    ...lines('route.rejected % 402'),
    expect.stringMatching(/^route.failed .* (500|Error)$/),
    ...lines('route.invalid % IDEMPOTENCY_KEY_MISSING', 'route.invalid % IDEMPOTENCY_BODY_TOO_LARGE'),
  ])
  expect(scene.once.admin.routeCounts()).toMatchObject([{ requests: 8, replayed: 2 }])
  expect(new Set(seen.events.slice(0, 4).map(({ id }) => id?.length))).toEqual(new Set([36]))
  expect([...spans]).toEqual(lines('route %'))
})

test.each([
  ['reject', 'atomic'],
  ['accept', 'atomic'],
  ['accept', 'run'],
] as const)('a repeat in progress is busy, with whenInProgress %s and mode %s', async (whenInProgress, mode) => {
  const scene = setUp()
  const latch = new Latch()
  const options = { whenInProgress, mode, statusPath: '/operations', ...(mode === 'run' && { writes: undefined }) }
  const post = await serve(nodeAdapter, scene, { options, handler: () => latch.wait().then(() => ({ status: 201 })) })
  const first = post('a')
  await latch.reached
  await post('a')
  latch.open()
  await first
  expect(scene.seen.take()).toEqual(lines('route.busy % OPERATION_IN_PROGRESS', 'route.succeeded %'))
})

test("a route with mode run reports its takeover and its unknown call, also behind the handler's own 502", async () => {
  const scene = setUp()
  let attempts = 0
  const post = await serve(nodeAdapter, scene, {
    options: { mode: 'run', writes: undefined },
    async handler({ once: { op } }) {
      attempts += 1
      if (attempts === 1) scene.store.database.advance(60_000)
      if (attempts < 3) return { status: 201 }
      await op
        .effect('charge', { request: null, delivery: 'at-most-once', call: () => Promise.reject(new Error(MARKER)) })
        .catch(() => {})
      return { status: 502 }
    },
  })
  await post('a')
  await post('a')
  expect((await post('b')).status).toBe(502)
  expect(scene.seen.take()).toEqual(
    lines(
      'route.failed % LEASE_LOST',
      'run.takenOver %',
      'route.succeeded %',
      'effect.inDoubt charge ambiguous',
      'effect.unknown charge no-reconcile',
      'route.unresolved % OUTCOME_UNKNOWN',
    ),
  )
})

test('a request without a key has an event where keys are optional, and an observed request has none', async () => {
  const scene = setUp()
  for (const options of [{ required: false }, { observe: true }]) {
    const post = await serve(nodeAdapter, scene, { options, handler: async () => ({ status: 201 }) })
    await post(undefined)
  }
  expect(scene.seen.take()).toEqual(lines('route.succeeded %'))
})

test('with identify, the event of a request has its key, scope and correlation id', async () => {
  const scene = setUp(true)
  const post = await serve(nodeAdapter, scene, { handler: async () => ({ status: 201 }) })
  await post('a', 201, { headers: { 'x-request-id': 'r-1' } })
  expect(scene.seen.events.map(({ identity }) => identity)).toEqual([
    { key: `${MARKER}-a`, scope: [MARKER, expect.stringContaining('POST /shops/')], correlationId: 'r-1' },
  ])
})

test('the values of a mount path that Express hides are not in the name of a route', async () => {
  const { once, seen } = setUp()
  const router = express
    .Router()
    .post('/orders', idempotency(once, { scope: () => MARKER, writes: 'none' }), (_request, response) => {
      response.status(201).end()
    })
  const app = express().use('/shops/:shop', (request, response, next) => router(request, response, next))
  const served = await listen(http.createServer(app))
  onTestFinished(() => served.close())
  await send(served.port, { path: PATH, key: `${MARKER}-a`, body: '{}' })
  expect(seen.take()).toEqual(['route.succeeded POST /*/orders'])
  await send(served.port, { path: '/shops/other/orders', key: `${MARKER}-b`, body: '{}' })
  await sampleNow(once)
  const [row] = await once.admin.processes()
  expect(row?.parts).toEqual([{ part: 'route', name: 'POST /*/orders', counts: { requests: 2 } }])
})

const posted = (
  route: (request: Request) => Promise<Response>,
  sent: { headers?: Record<string, string>; body: unknown },
) => route(new Request(`http://127.0.0.1/${MARKER}`, { method: 'POST', ...sent, body: sent.body as string }))

test('each delivery of a webhook gives one event, also while its failures are counted and it is parked', async () => {
  const { once, seen } = setUp()
  const spans: unknown[] = []
  const options = { from: stripe({ secrets: SECRET }), scope: MARKER, writes: 'none', failuresMax: 2 } as const
  const route = webhook(once, options, {
    paid: () => spans.push(seen.spans()),
    void: () => rejected(MARKER),
    later: () => ({ status: 503 }),
    broken: () => Promise.reject(new RangeError(MARKER)),
  })
  for (const type of ['paid', 'paid', 'void', 'later', 'other', 'broken', 'broken'])
    await posted(route, stripePost({ id: `${MARKER}-${type}`, type }))
  await posted(route, stripePost({ id: MARKER, type: MARKER }, { secret: 'whsec_other' }))
  expect(seen.take()).toEqual([
    'webhook.succeeded stripe',
    'webhook.replayed stripe',
    'webhook.rejected stripe',
    'webhook.failed stripe 503',
    'webhook.ignored stripe no-handler',
    'webhook.failed stripe RangeError',
    'webhook.failed stripe RangeError',
    'job.parked webhook.stripe RangeError',
    'webhook.invalid stripe webhook-signature',
  ])
  expect(seen.events[0]).toMatchObject({ type: 'paid', id: expect.any(String) })
  expect(spans).toEqual(['webhook stripe'])
})

test('a post with several events gives one event for each, and an empty post one', async () => {
  const { once, seen } = setUp()
  const from = custom<string>({
    name: 'batches',
    signature: 'none',
    id: ({ payload }) => payload,
    events: ({ payload }) => payload,
  })
  const route = webhook(once, { from, writes: 'none' }, () => {})
  for (const ids of [['a', 'b', 'a'], []])
    await posted(route, { headers: { 'content-type': 'application/json' }, body: JSON.stringify(ids) })
  expect(seen.take()).toEqual([
    'webhook.succeeded batches',
    'webhook.succeeded batches',
    'webhook.replayed batches',
    'webhook.ignored batches no-event',
  ])
})
