/** A partition reaches the store with every transaction and look-up, and only a partitioned store takes one. */
import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { idempotency, operationStatus, webhook } from '../../../src/adapters/frameworks/fetch/index.ts'
import { processor } from '../../../src/adapters/runners/bullmq/index.ts'
import { task } from '../../../src/adapters/runners/graphile-worker/index.ts'
import { workHandler } from '../../../src/adapters/runners/pg-boss/index.ts'
import { custom } from '../../../src/adapters/webhooks/index.ts'
import { identify } from '../../../src/domain/operation/identity.ts'
import { createOnce, type ReceivedMessage } from '../../../src/index.ts'
import { withOverrides } from '../../../src/shared/with-overrides.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { bareStore } from '../../support/scenes/partial-store.ts'

const ORDER = { scope: 'orders', key: 'order-8812', payload: null }
const ROUTE = { scope: () => 'acme', operation: 'POST /orders' }
const ACT = { actor: 'ops@example.com', reason: 'a test' }
const from = custom<{ id: string }>({ name: 'shop', signature: 'none', id: ({ payload }) => payload.id })
const post = (headers: Record<string, string> = {}) =>
  new Request('http://127.0.0.1/orders', {
    method: 'POST',
    headers: { ...headers, 'content-type': 'application/json' },
    body: '{"id":"o-1"}',
  })
const handle = () => {}

/** `seen` has the partition of each transaction and look-up. */
function partitioned(options: object = {}) {
  const whole = memory()
  const { operations } = bareStore(whole)
  const seen: (string | undefined)[] = []
  const noting = <T>(partition: string | undefined, result: T) => {
    seen.push(partition)
    return result
  }
  const bare = bareStore(
    whole,
    { partitioned: true },
    {
      openGuarded: (attempt, open) => noting(attempt.partition, operations.openGuarded(attempt, open)),
      lookup: (id, partition) => noting(partition, operations.lookup(id)),
      running: (id, partition) => noting(partition, operations.running(id)),
    },
  )
  const own = whole.inbox
  const inbox = withOverrides(own, {
    openGuarded: (runs, open) => noting(runs[0]?.mark.partition, own.openGuarded(runs, open)),
    firstContent: async (id, partition) => await noting(partition, own.firstContent(id)),
  })
  return { seen, once: createOnce({ store: { ...bare, inbox }, quiet: true, ...options }) }
}

test('a partition gives a key another id, which no scope can imitate', () => {
  const ids = [identify('a', 'k'), identify('a', 'k', 'p'), identify('a', 'k', 'q'), identify(['a', 'p'], 'k')]
  expect(new Set(ids.map(({ id }) => id)).size).toBe(4)
  expect(ids[1]).toEqual({ id: '9639bcfe-2bf8-88b0-b3ab-c5f5accfa795', scope: '["a"]', partition: 'p' })
})

test.for([{}, { encryption: { current: 'k1', keys: { k1: randomBytes(32) } } }])(
  'an operation is replayed and shown in its partition, and is another one elsewhere (%#)',
  async (options) => {
    const { once, seen } = partitioned({ ...options, weakKeys: 'refuse' })
    const order = { ...ORDER, partition: 'p' }
    expect(await once.transaction(order, () => 1)).toMatchObject({ value: 1, replayed: false })
    expect(await once.transaction(order, () => 2)).toMatchObject({ value: 1, replayed: true })
    expect(await once.transaction({ ...order, madeAt: new Date(0) }, () => 2, { whenExpired: 'refuse' })).toMatchObject(
      {
        value: 1,
      },
    )
    await expect(once.transaction({ ...order, key: '1' }, () => 2)).rejects.toThrow('weakKeys')
    expect(await once.admin.show(order)).toMatchObject({ state: 'succeeded' })
    expect(new Set(seen)).toEqual(new Set(['p']))
    expect(await once.transaction({ ...ORDER, partition: 'q' }, () => 3)).toMatchObject({ value: 3, replayed: false })
    await expect(once.admin.show(ORDER)).rejects.toThrow('{ scope, key, partition }')
  },
)

test.for([
  ['with a key', {}, { 'idempotency-key': '"5b1d7c0e-order"' }, 1],
  ['without a key', { required: false }, {}, 3],
  ['as a double submit', { doubleSubmitMs: 60_000 }, {}, 1],
] as const)('a request %s runs in the partition that its body names', async ([, options, headers, expected]) => {
  const { once, seen } = partitioned()
  let runs = 0
  const route = idempotency(
    once,
    { ...ROUTE, ...options, partition: (_, body) => (body.json() as { id: string }).id },
    () => Response.json(++runs),
  )
  for (let sent = 0; sent < 3; sent++) expect((await route(post(headers))).status).toBe(200)
  expect([runs, new Set(seen)]).toEqual([expected, new Set(['o-1'])])
})

test('a webhook applies an event in its partition', async () => {
  const { once, seen } = partitioned()
  const hook = webhook(once, { from, partition: ({ payload }) => payload.id }, handle)
  for (let sent = 0; sent < 2; sent++) expect((await hook(post())).status).toBe(200)
  expect(new Set(seen)).toEqual(new Set(['o-1']))
})

test('a message is applied and compared in its partition', async () => {
  const { once, seen } = partitioned()
  const inbox = once.inbox({ name: 'billing', partition: ({ id }) => `of-${id}`, handle })
  const outcomes = []
  for (const body of [{ cents: 1 }, { cents: 1 }, { cents: 2 }]) {
    outcomes.push((await inbox.receive({ id: 'm-1', body })).outcome)
  }
  expect([outcomes, new Set(seen)]).toEqual([['applied', 'duplicate', 'quarantined'], new Set(['of-m-1'])])
})

test('a message without a partition is quarantined, and runs after a redrive only if it has one then', async () => {
  const { once, seen } = partitioned()
  let partition: unknown = null
  const applied: string[] = []
  const inbox = once.inbox({
    name: 'billing',
    partition: () => partition as string,
    handle: ({ message }: { message: ReceivedMessage }) => void applied.push(message.id),
  })
  const redrive = async () => {
    const entries = (await once.admin.quarantined()).inbox
    expect(entries).toHaveLength(1)
    await once.admin.redriveMessages({ inbox: entries.map(({ id }) => id) }, ACT)
    await inbox.drain()
  }
  expect(await inbox.receive({ id: 'm-1', body: {} })).toMatchObject({ outcome: 'quarantined' })
  await redrive()
  expect(applied).toEqual([])
  partition = 'p'
  await redrive()
  expect([applied, seen.at(-1)]).toEqual([['m-1'], 'p'])
})

test('a partitioned store refuses callers without a partition, and what cannot have one', async () => {
  const { once, seen } = partitioned()
  const partition = () => 'p'
  await expect(once.transaction(ORDER, handle)).rejects.toThrow('An operation needs partition')
  for (const wrong of ['', 7, null, '\ud800']) {
    await expect(once.transaction({ ...ORDER, partition: wrong as string }, handle)).rejects.toThrow('non-empty string')
  }
  expect(() => idempotency(once, ROUTE, () => new Response())).toThrow('idempotency needs partition')
  expect(() => webhook(once, { from }, handle)).toThrow('webhook needs partition')
  expect(() => once.inbox({ name: 'billing', handle })).toThrow('Consumer "billing" needs partition')
  expect(() => once.inbox({ name: 'billing', partition, handleBatch: handle })).toThrow('handleBatch needs a store')
  expect(() => operationStatus(once, { scope: ROUTE.scope })).toThrow('a reference names no partition')
  expect(() => idempotency(once, { ...ROUTE, partition, statusPath: '/ops' }, () => new Response())).toThrow(
    'statusPath',
  )
  expect(seen).toEqual([])
})

test('a partitioned store refuses job runners, Debezium, and an erasure by key, which would find nothing', async () => {
  const whole = memory()
  const store = { ...whole, traits: { partitioned: true } }
  const once = createOnce({ store })
  const options = { scope: 'invoices', key: () => 'k', onPoison: handle }
  const boss = { complete: handle, cancel: handle, getDb: handle } as never
  const sentence = 'cannot be used with a partitioned store'
  expect(() => processor(once, options, handle)).toThrow(`BullMQ processor ${sentence}`)
  expect(() => workHandler(once, boss, options, handle)).toThrow(`pg-boss handler ${sentence}`)
  expect(() => task(once, options, handle)).toThrow(`Graphile Worker task ${sentence}`)
  expect(() => createOnce({ store, outbox: { readBy: 'debezium' } })).toThrow('A partitioned store cannot be used with')
  await expect(once.admin.erase({ scope: 'orders', key: ORDER.key }, ACT)).rejects.toThrow('cannot erase by key')
})

test('other stores refuse a partition, so that keys of two partitions are never merged', async () => {
  const once = createOnce({ store: memory() })
  const [order, partition, sentence] = [{ ...ORDER, partition: 'p' }, () => 'p', 'takes no partition']
  await expect(once.transaction(order, handle)).rejects.toThrow(sentence)
  await expect(once.run(order, handle)).rejects.toThrow(sentence)
  await expect(once.admin.show(order)).rejects.toThrow(sentence)
  expect(() => idempotency(once, { ...ROUTE, partition }, () => new Response())).toThrow(sentence)
  expect(() => webhook(once, { from, partition }, handle)).toThrow(sentence)
  expect(() => once.inbox({ name: 'billing', partition, handle })).toThrow(sentence)
})
