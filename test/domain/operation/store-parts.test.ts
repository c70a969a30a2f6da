/** The public API on stores that lack parts: each call works, or names the missing part before it does anything. */
import { randomBytes } from 'node:crypto'
import { describe, expect, expectTypeOf, test } from 'vitest'
import { idempotency, webhook } from '../../../src/adapters/frameworks/fetch/index.ts'
import { custom } from '../../../src/adapters/webhooks/index.ts'
import { createOnce, type LiveOnce, notApplied } from '../../../src/index.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { type MemoryTx, memory } from '../../../tools/memory/store/index.ts'
import { bareStore } from '../../support/scenes/partial-store.ts'

const ORDER = { scope: 'orders', key: 'order-8812', payload: null }
const ACT = { actor: 'ops@example.com', reason: 'a test' }
const ROUTE = { scope: () => 'acme', operation: 'POST /orders' }
const shop = () => custom<{ id: string }>({ name: 'shop', signature: 'none', id: ({ payload }) => payload.id })
const post = () =>
  new Request('http://127.0.0.1/orders', {
    method: 'POST',
    headers: { 'idempotency-key': '"5b1d7c0e-order"', 'content-type': 'application/json' },
    body: '{"id":"evt_a"}',
  })
const lacks = (feature: string, part: string) =>
  new TypeError(`${feature} needs a store with ${part}, and the store "bare" has none`)
const KEYS = { current: 'k1', keys: { k1: randomBytes(32) } }

describe.each([
  ['in plain text', {}],
  ['with encryption', { encryption: KEYS }],
])('a store with only operations, %s', (_, options) => {
  const open = () => createOnce({ store: bareStore(), quiet: true, ...options })

  test('every member of once is either refused by name or known to work', async () => {
    const once: LiveOnce<MemoryTx> = open()
    const call = (member: string) => (Reflect.get(once, member) as () => unknown)()
    const thrown = { in: 'claimIn', define: 'jobs', worker: 'jobs', schedule: 'jobs', relay: 'outbox' }
    const makers = Object.entries({ ...thrown, defineRefund: 'jobs', consumer: 'inbox', inbox: 'inbox' })
    const calls = Object.entries({
      statement: 'statement',
      run: 'jobs',
      work: 'jobs',
      chunk: 'progress',
      checkpoint: 'progress',
      listen: 'outbox',
    })
    for (const [member, part] of makers) expect(() => call(member)).toThrow(lacks(`once.${member}`, part))
    for (const [member, part] of calls) await expect(call(member)).rejects.toThrow(lacks(`once.${member}`, part))
    const working = ['migrate', 'check', 'wake', 'health', 'stop', 'close']
    for (const member of working) await call(member)
    const walked = [...[...makers, ...calls].map(([member]) => member), ...working, 'transaction', 'subscribe', 'admin']
    const rest = Object.keys(once).filter((member) => !walked.includes(member) && !(member in once.admin))
    expect(rest).toEqual([])
  })

  test('a transaction, a route and a webhook run once, and replay', async () => {
    const once = open()
    let runs = 0
    const route = idempotency(once, ROUTE, () => Response.json(++runs, { status: 201 }))
    const hook = webhook(once, { from: shop() }, () => void ++runs)
    for (const replayed of [false, true]) {
      expect(await once.transaction(ORDER, () => replayed)).toMatchObject({ value: false, replayed })
      expect(await (await route(post())).json()).toBe(1)
      expect((await hook(post())).status).toBe(200)
    }
    expect(runs).toBe(2)
  })

  test('outbox.add fails the work, so that no message is lost silently', async () => {
    const once = open()
    const adding = once.transaction(ORDER, ({ outbox }) => void outbox.add({ topic: 'order.placed', payload: 1 }))
    await expect(adding).rejects.toThrow(lacks('outbox.add', 'outbox'))
    expect(await once.admin.show(ORDER)).toBeUndefined()
  })

  test('once.admin shows and purges what there is, and says what it cannot look at', async () => {
    const whole = memory()
    const once = createOnce({ store: bareStore(whole), quiet: true, ...options })
    const { admin } = once
    await once.transaction(ORDER, () => 'done')
    expect(await admin.show(ORDER)).toMatchObject({ state: 'succeeded', steps: [], history: [], audit: null })
    expect(await admin.quarantined()).toEqual({ outbox: [], inbox: [] })
    for (const listed of [admin.unfinished(), admin.unaccounted(), admin.history(ORDER)])
      expect(await listed).toEqual([])
    expect((await admin.standstills()).unread).toHaveLength(5)
    await admin.horizons()
    expect(await admin.resolve(ORDER, notApplied(), ACT)).toBe('decided')
    const ids = ['00000000-0000-4000-8000-000000000000']
    for (const [act, sentence] of [
      [() => admin.erase({ scope: 'orders' }, ACT), 'does not support once.admin.erase'],
      [() => admin.accountFor({ providerKey: 'k' }, ACT), 'needs a store with jobs'],
      [() => admin.redrive(ORDER, ACT), 'needs a store with jobs'],
      [() => admin.redriveMessages({ outbox: ids }, ACT), 'needs a store with outbox'],
      [() => admin.discardMessages({ inbox: ['1'], final: true }, ACT), 'needs a store with inbox'],
      [() => admin.adopt(ACT), 'needs a store with outbox'],
    ] as const) {
      await expect(act()).rejects.toThrow(sentence)
    }
    whole.database.advance(40 * 86_400_000)
    expect(await admin.purge({ historyMs: 86_400_000 })).toMatchObject({ records: 1, marks: 0, complete: true })
  })
})

test('options that need a missing part stop the start', async () => {
  const once = createOnce({ store: bareStore() })
  const route = (options: object) => () => idempotency(once, { ...ROUTE, ...options }, () => new Response())
  const hook = (options: object) => () => webhook(once, { from: shop(), ...options }, () => {})
  expect(route({ mode: 'run' })).toThrow(lacks("idempotency: mode: 'run'", 'jobs'))
  expect(route({ whenExpired: 'keep' })).toThrow(lacks("idempotency: whenExpired: 'keep'", 'jobs'))
  expect(hook({ failuresMax: 3 })).toThrow(lacks('webhook: failuresMax', 'jobs'))
  expect(hook({ whenExpired: 'keep' })).toThrow(lacks("webhook: whenExpired: 'keep'", 'jobs'))
  expect(() => createOnce({ store: bareStore(), outbox: { readBy: 'debezium' } })).toThrow('needs a store with outbox')
  await expect(once.transaction(ORDER, () => 1, { whenExpired: 'keep' })).rejects.toThrow('needs a store with jobs')
})

test('a webhook of batches on a store without jobs keeps asking for a failing event, since it cannot park it', async () => {
  const from = custom<{ id: string }>({
    name: 'shop',
    signature: 'none',
    id: ({ payload }) => payload.id,
    events: () => [{ id: 'evt_a' }],
  })
  const errors = new Set<unknown>()
  const failure = new Error('the handler fails')
  const hook = webhook(createOnce({ store: bareStore() }), { from, onError: (error) => errors.add(error) }, () => {
    throw failure
  })
  for (let deliveries = 0; deliveries < 10; deliveries++) expect((await hook(post())).status).toBe(500)
  expect([...errors]).toEqual([failure])
})

test('a relay and a consumer work without progress and jobs', async () => {
  const whole = memory()
  const once = createOnce({ store: { ...bareStore(whole), outbox: whole.outbox, inbox: whole.inbox }, quiet: true })
  const broker = memoryBroker()
  broker.queue('orders', { topics: ['order.placed'] })
  await once.transaction(ORDER, ({ outbox }) => outbox.add({ topic: 'order.placed', payload: 7 }))
  const bodies: unknown[] = []
  const source = broker.source('orders')
  const consumer = once.consumer({ name: 'billing', source, handle: ({ message }) => void bodies.push(message.body) })
  for (const part of [once.relay({ broker }), consumer]) {
    await part.start()
    await part.drain()
    await part.stop()
  }
  expect(bodies).toEqual([7])
  // @ts-expect-error This store has no progress.
  await expect(once.listen({})).rejects.toThrow(lacks('once.listen', 'progress'))
})

test('a missing part is a type error, and a whole store has the whole type', () => {
  const once = createOnce({ store: bareStore() })
  // @ts-expect-error This store has no jobs.
  expect(() => once.worker({ kinds: [] })).toThrow(TypeError)
  // @ts-expect-error This store cannot join a transaction.
  expect(() => once.in(memory().begin())).toThrow(TypeError)
  expectTypeOf(createOnce({ store: memory() })).toEqualTypeOf<LiveOnce<MemoryTx>>()
  expectTypeOf<ReturnType<typeof createOnce>>().toEqualTypeOf<LiveOnce<unknown>>()
})
