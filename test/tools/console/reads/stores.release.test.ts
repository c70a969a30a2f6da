/** The console's reads of the present state, and the functions of `once.admin` behind them, on each store. */
import { randomUUID } from 'node:crypto'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { filterOfGroup } from '../../../../console/data/group.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { type BulkFilter, createOnce, unprocessable } from '../../../../src/index.ts'
import type { StoreHarness } from '../../../../tools/conformance/store/harness.ts'
import { actReads } from '../../../../tools/console/acts/index.ts'
import { stateReads } from '../../../../tools/console/reads/index.ts'
import { eventually } from '../../../support/eventually.ts'
import { cosmosHarness } from '../../../support/harnesses/cosmos.ts'
import { memoryHarness } from '../../../support/harnesses/memory.ts'
import { mongoHarness } from '../../../support/harnesses/mongodb.ts'
import { pgliteHarness, pglitePool } from '../../../support/harnesses/pglite.ts'
import { postgresHarness } from '../../../support/harnesses/postgres.ts'
import { sharedMongo } from '../../../support/mongodb.ts'
import { KEYS } from '../../../support/scenes/encrypted-shop.ts'
import { openScene } from '../../../support/scenes/inbox.ts'

const embedded = pglitePool({ pipeline: true })
afterAll(() => embedded.end())

const POSTGRES = postgresHarness({ pipeline: true }) as StoreHarness
const STORES = { postgres: POSTGRES, pglite: pgliteHarness(embedded), mongodb: mongoHarness(sharedMongo) }
const ANN = { actor: 'ann', reason: 'fix 7', perSecond: 100_000 }
const HOUR = { minMs: 3_600_000, maxMs: 3_600_000 }
const KEY_OF_2020 = '016f5e66-e800-7000-8000-000000000000'
const LEASE_MS = 600_000

async function open(harness: unknown, options = {}) {
  const scene = await openScene(harness as StoreHarness)
  onTestFinished(() => scene.close())
  const store: Store<unknown> = scene.opened.store
  const once = createOnce({ store, quiet: true, purge: false, ...options })
  const { admin } = once
  const reads = stateReads()
  const groups = async (of: BulkFilter['of']) => (await reads.causes(admin, { of })).causes
  /** Messages of the topic `slow` wait for another attempt, and the others go into quarantine. */
  async function receive(...messages: Parameters<typeof scene.publish>) {
    await scene.consume({
      backoff: HOUR,
      handle: ({ message }) => Promise.reject(message.topic === 'slow' ? new Error('no') : unprocessable('no')),
    })
    await scene.publish(...messages)
    const settled = async () => (await groups('inbox')).filter(({ lastError }) => lastError !== null)
    await eventually(
      'all have failed',
      async () => (await settled()).reduce((sum, one) => sum + one.count, 0) === messages.length,
    )
  }
  async function park(name: string, count: number) {
    const kind = once.define(name, { failuresMax: 1, handler: () => Promise.reject(new RangeError('no')) })
    for (let n = 0; n < count; n++) await kind.run({ scope: name, key: `k${n}`, payload: null }).catch(() => {})
  }
  async function start(name: string, count: number) {
    const kind = once.define(name, { handler: async () => 1 })
    for (let n = 0; n < count; n++) await kind.start({ scope: name, key: `k${n}`, payload: null })
  }
  /** Commits events, of which the first `parked` find no queue. */
  async function publish(count: number, parked: number) {
    await once.transaction({ scope: 'add', key: randomUUID(), payload: null }, async ({ outbox }) => {
      for (let n = 0; n < count; n++) await outbox.add({ topic: 'paid', payload: null })
    })
    await store.outbox.lanes()
    const taken = await store.outbox.acquire(0, randomUUID(), LEASE_MS)
    if (taken.kind !== 'acquired') throw new Error(taken.kind)
    const { rows } = await store.outbox.read(0, [], parked, 1_000_000)
    const why = { reason: 'returned', error: 'x', delayMs: LEASE_MS, counts: true } as const
    await store.outbox.park(
      taken.lease,
      LEASE_MS,
      rows.map(({ seq }) => ({ seq, ...why })),
    )
  }
  return { scene, once, admin, reads, groups, receive, park, start, publish }
}

const topics = (...names: string[]) => names.map((topic) => ({ topic }))

describe.each(Object.entries(STORES))('%s', (_name, harness) => {
  test('the filter of each cause lists its rows, and a discard or cancel by it takes no others', async () => {
    const { admin, reads, groups, receive, park, start, publish } = await open(harness)
    await receive(...topics('a', 'a', 'b', 'slow'))
    await park('pay', 2)
    await start('mail', 3)
    await start('ship', 1)
    await publish(3, 2)
    const expected = {
      inbox: ['handler-fails slow 1', 'refused a 2', 'refused b 1'],
      operations: ['parked pay 2', 'waiting mail 3', 'waiting ship 1'],
      outbox: ['no-queue paid 2'],
    }
    for (const of of ['inbox', 'operations', 'outbox'] as const) {
      const all = await groups(of)
      const named = all.map(({ filter: { cause, kind, topic }, count }) => `${cause} ${kind ?? topic} ${count}`)
      expect(named.sort()).toEqual(expected[of])
      for (const { filter, count } of all) {
        expect((await reads.items(admin, { filter })).items).toHaveLength(count)
        expect(await admin.bulk(of === 'operations' ? 'cancel' : 'discard', filter, ANN)).toMatchObject({ done: count })
      }
    }
    await expect(admin.bulk('redrive', { of: 'operations', cause: 'waiting' }, ANN)).rejects.toThrow(TypeError)
  })

  test('rowsMax judges the first rows of each backlog, and marks only the counts that it has cut', async () => {
    const { admin, receive, park, start, publish } = await open(harness)
    await receive(...topics('a', 'a', 'a', 'slow', 'slow', 'slow'))
    await start('ship', 3)
    await park('pay', 2)
    await publish(6, 3)
    const look = async (rowsMax?: number) => {
      const { standstills, cut, unread } = await admin.standstills({ stillMs: 0, rowsMax })
      const rows = standstills.filter(({ of }) => of !== 'transactions')
      return {
        cut,
        unread,
        counts: rows.map(({ state, count, isCut }) => `${state} ${count}${isCut ? '+' : ''}`).sort(),
      }
    }
    expect(await look(2)).toEqual({
      cut: ['operations.processing', 'outbox.pending', 'outbox.parked', 'inbox.waiting', 'inbox.quarantined'],
      unread: [],
      counts: ['handler-fails 2+', 'no-queue 2+', 'no-worker 2+', 'parked 2', 'quarantined 2+', 'relay-stalled 2+'],
    })
    expect(await look(3)).toEqual(await look())
  })
})

describe.each(Object.entries({ ...STORES, memory: memoryHarness }))('%s', (_name, harness) => {
  test('pages of matching have each row once, and a damaged `after` is refused', async () => {
    const { admin, start } = await open(harness)
    await start('other', 4)
    await start('ship', 5)
    const filter = { of: 'operations', waiting: true, kind: 'ship' } as const
    const first = await admin.matching(filter, { limit: 3 })
    const second = await admin.matching(filter, { limit: 3, after: first.after })
    expect(new Set([...first.items, ...second.items].map(({ id }) => id)).size).toBe(5)
    expect(second).toEqual({ items: [expect.anything(), expect.anything()] })
    await expect(admin.matching(filter, { after: first.after?.slice(0, -1) })).rejects.toThrow(TypeError)
    await expect(admin.matching({ of: 'inbox' }, { after: first.after })).rejects.toThrow(TypeError)
  })

  test('system shows the lane with its relay, and attention leads to the story of a quarantined message', async () => {
    const { admin, reads, publish, receive } = await open(harness)
    await publish(2, 1)
    await receive({ topic: 'a', id: 'message-1' })
    const { lanes, unread } = await reads.system(admin, {})
    expect(unread).toEqual([])
    expect(lanes?.[0]).toEqual({ lane: 0, leaseLeftMs: expect.any(Number), oldestMs: expect.any(Number) })
    const group = (await reads.attention(admin, {})).standstills.find(({ state }) => state === 'quarantined')
    expect((await actReads.story(admin, { messageId: String(group?.first.id) })).message?.id).toBe('message-1')
  })
})

test.each(Object.entries({ memory: memoryHarness, cosmos: cosmosHarness }))(
  '%s: each read gives what the store has, and no error',
  async (_name, harness) => {
    const { admin, reads, groups, receive } = await open(harness)
    await receive(...topics('a', 'slow'))
    expect(await groups('operations')).toEqual([])
    expect(await reads.causes(admin, { of: 'outbox' })).toEqual({ causes: [], isCut: true })
    expect(await reads.unaccounted(admin, {})).toEqual([])
    expect(await reads.search(admin, { text: 'acme order-1' })).toMatchObject({ hits: [] })
    expect(await reads.system(admin, {})).toMatchObject({ unread: [] })
    expect(await reads.attention(admin, {})).toMatchObject({ checkedAtMs: expect.any(Number) })
  },
)

describe.each(Object.entries({ postgres: POSTGRES, mongodb: STORES.mongodb }))('%s, encrypted', (_name, harness) => {
  const typed = (topic: string, type: string) => ({ topic, headers: { ce_type: type, type } })

  test('a type and a topic of one name, and a job and a request, are groups that no act mixes', async () => {
    const { once, admin, reads, groups, receive, park } = await open(harness, { encryption: KEYS })
    await receive({ topic: 'paid' }, typed('paid', 'refund'), typed('orders', 'paid'), typed('slow', 'paid'))
    const call = { request: 1, delivery: 'at-most-once', call: () => Promise.reject(new Error('lost')) } as const
    const job = once.define('pay', { handler: (op) => op.effect('charge', call) })
    await job.run({ scope: 'a', key: 'job', payload: null }).catch(() => {})
    await once.run({ scope: 'a', key: 'request', payload: null }, (op) => op.effect('charge', call)).catch(() => {})
    await park('ship', 2)
    const { standstills } = await admin.standstills({ stillMs: 0 })
    const listed: string[] = []
    for (const group of standstills) {
      const filter = filterOfGroup(group)
      const items = filter && (await reads.items(admin, { filter })).items
      if (items) listed.push(`${group.state} ${group.name} ${group.count} ${items.length}`)
    }
    const stopped = ['parked ship 2 2', 'quarantined paid 2 2', 'quarantined refund 1 1', 'unknown pay 1 1']
    expect(listed.sort()).toEqual(['handler-fails paid 1 1', ...stopped, 'unknown undefined 1 1'])
    expect(standstills.find(({ state }) => state === 'quarantined')?.first.lastError).toContain('Unprocessable')
    expect(standstills.find(({ state }) => state === 'parked')?.first.lastError).toContain('RangeError')
    const all = [...(await groups('inbox')), ...(await groups('operations'))]
    expect(all.map(({ count }) => count).sort((a, b) => a - b)).toEqual([1, 1, 1, 1, 2, 2])
    for (const { filter, count } of all) {
      const act = filter.of === 'operations' ? 'cancel' : 'discard'
      expect(await admin.bulk(act, filter, { ...ANN, dryRun: true })).toMatchObject({ total: count })
    }
    await expect(admin.matching({ of: 'inbox', exact: 'yes' as never })).rejects.toThrow(TypeError)
  })

  test('parked and expired jobs of one kind are two groups, also without the key', async () => {
    const { scene, once, admin, reads, groups } = await open(harness, { encryption: KEYS })
    const handler = () => Promise.reject(new Error('no'))
    const kind = once.define('pay', { failuresMax: 1, whenExpired: 'keep', handler })
    await kind.run({ scope: 'a', key: 'new', payload: null }).catch(() => {})
    await kind.start({ scope: 'a', key: KEY_OF_2020, payload: null }).catch(() => {})
    const all = await groups('operations')
    expect(all.map(({ filter }) => String(filter.cause)).sort()).toEqual(['expired', 'parked'])
    const keyless = createOnce({ store: scene.opened.store, quiet: true, purge: false }).admin
    expect((await reads.causes(keyless, { of: 'operations' })).causes).toHaveLength(2)
    for (const { filter } of all) expect(await admin.bulk('cancel', filter, ANN)).toMatchObject({ total: 1 })
  })

  test('the list of a stopped key has the messages of other types that wait for it', async () => {
    const { admin, reads, scene } = await open(harness)
    await scene.consume({ backoff: HOUR, orderBy: true, handle: () => Promise.reject(new Error('no')) })
    await scene.publish({ topic: 'created', orderingKey: 'k' }, { topic: 'paid', orderingKey: 'k' })
    const look = async () => (await admin.standstills({ of: 'inbox', stillMs: 0 })).standstills
    await eventually('the key is stopped', async () => (await look()).some(({ state }) => state === 'key-stopped'))
    const [filter] = (await look()).filter(({ state }) => state === 'key-stopped').map(filterOfGroup)
    expect((await reads.items(admin, { filter: filter as BulkFilter })).items.map(({ name }) => name)).toContain('paid')
  })
})

test('a job that hangs is in the list of waiting operations', async () => {
  const { once, admin, reads } = await open(POSTGRES)
  let end: (() => void) | undefined
  const kind = once.define('hang', { handler: () => new Promise<null>((resolve) => (end = () => resolve(null))) })
  const running = kind.run({ scope: 'a', key: 'k', payload: null }).catch(() => {})
  await eventually('it runs', () => end !== undefined)
  const { items } = await reads.items(admin, { filter: { of: 'operations', waiting: true } })
  end?.()
  await running
  expect(items).toMatchObject([{ name: 'hang', cause: 'waiting' }])
})

test('an encrypted error text is shown readable', async () => {
  const { groups, park } = await open(POSTGRES, { encryption: KEYS })
  await park('pay', 1)
  expect((await groups('operations'))[0]?.lastError).toContain('RangeError')
})

test('a search finds a key with its customer however they are joined', async () => {
  const { once, admin, reads } = await open(POSTGRES)
  await once.transaction({ scope: ['acme', 'POST /pay'], key: 'order/4', payload: null }, async () => 1)
  await once.transaction({ scope: ['Big Co', 'POST /pay'], key: 'order-5', payload: null }, async () => 1)
  const joined = ['acme order/4', 'acme, order/4', 'acme/order/4', '["acme","POST /pay"] order/4', 'Big Co order-5']
  for (const text of [...joined, ' order/4 ', '"order/4",', '“acme order/4”']) {
    expect(await reads.search(admin, { text }), text).toMatchObject({ hits: [{ type: 'operation' }], unsearched: [] })
  }
  await once.transaction({ scope: 'quotes', key: '"order-5"', payload: null }, async () => 1)
  expect((await reads.search(admin, { text: '"order-5"' })).hits).toMatchObject([{ name: 'quotes' }])
  for (const text of ['""', '[1] x', '[ x']) expect((await reads.search(admin, { text })).hits).toEqual([])
  expect(await reads.search(admin, { text: 'acme' })).toMatchObject({ hits: [{ name: 'POST /pay' }], unsearched: [] })
  await expect(reads.search(admin, { text: 'x'.repeat(1_001) })).rejects.toThrow('1 to 1000 characters')
})

test.each(['a', 'slow'])('a flood of %s at one consumer hides no cause of another', async (topic) => {
  const { scene, groups } = await open(POSTGRES)
  const handle = () => Promise.reject(topic === 'slow' ? new Error('no') : unprocessable('no'))
  for (const [name, count] of Object.entries({ flooded: 1_001, other: 1 })) {
    const consumer = await scene.consume({ name, backoff: HOUR, handle })
    await scene.publish(...topics(...Array<string>(count).fill(topic)))
    await scene.settled()
    await consumer.stop()
  }
  expect((await groups('inbox')).map(({ filter }) => filter.consumer)).toContain('other')
})

test('consumers share rowsMax, so a flood at one hides no other and many do not multiply the work', async () => {
  const { scene, admin } = await open(POSTGRES)
  const rows = { a: 9, b: 9, c: 1 }
  for (const [name, count] of Object.entries(rows)) {
    const consumer = await scene.consume({ name, backoff: HOUR, handle: () => Promise.reject(new Error('no')) })
    await scene.publish(...topics(...Array.from({ length: count }, () => 'slow')))
    await scene.settled()
    await consumer.stop()
  }
  const counts = async (rowsMax: number) => {
    const { standstills } = await admin.standstills({ of: 'inbox', stillMs: 0, rowsMax })
    return Object.fromEntries(standstills.map(({ consumer, count }) => [consumer, count]))
  }
  expect([await counts(19), await counts(6)]).toEqual([rows, { a: 2, b: 2, c: 1 }])
})
