/** The gauges of each store, and a sampler whose database fails or hangs. */
import { describe, expect, type TestContext, test, vi } from 'vitest'
import { Sampler } from '../../../src/admin/gauges/sampler.ts'
import { engineOf } from '../../../src/domain/operation/engine.ts'
import { createOnce, OnceError } from '../../../src/index.ts'
import { markOf, quarantineOf, waitingOf } from '../../../tools/conformance/store/inbox-setup.ts'
import { inMemory, onPostgres, type Scene, sceneOn, UNTIL } from '../../support/scenes/list.ts'
import { bareStore } from '../../support/scenes/partial-store.ts'
import { sized } from '../../support/sized.ts'

const HOUR_MS = 3_600_000
const ZEROS = Object.fromEntries([
  ...['refused', 'needs-caller', 'job-fails', 'call-fails', 'no-handler', 'schedule-shared', 'ticks-missed'].map(
    (state) => [`operations ${state}`, 0],
  ),
  ...['blocking', 'left-open', 'read-only'].map((state) => [`transactions ${state}`, 0]),
])
const ON_POSTGRES = { 'outbox not-captured': 0, 'outbox connector-stopped': 0, 'operations commits-lost': 0 }
const job = (key: string) => ({ scope: 'acme', key, payload: null })
const samplerOf = (once: object, cacheMs = 0) => new Sampler(engineOf('test', once), cacheMs)

/** By the values of the labels. */
async function valuesOf(sampler: Sampler, name: string): Promise<Record<string, number>> {
  const readings = (await sampler.sample()).filter(({ gauge }) => gauge === name)
  return Object.fromEntries(readings.map(({ labels, value }) => [Object.values(labels).join(' '), value]))
}

const aboveZero = (values: Record<string, number>) => Object.keys(values).filter((name) => values[name] !== 0)

type Stores = Readonly<Record<string, (context: TestContext) => Promise<Scene>>>

const inQuickRun = async (): Promise<Stores> => ({ memory: inMemory, PostgreSQL: onPostgres })

/** The quick run does not load the driver. */
async function onMongo(): Promise<Stores> {
  const { sharedMongo } = await import('../../support/mongodb.ts')
  const { mongoHarness } = await import('../../support/harnesses/mongodb.ts')
  if (sharedMongo === undefined) return await inQuickRun()
  return {
    async MongoDB({ onTestFinished }) {
      const opened = await mongoHarness(sharedMongo).open()
      onTestFinished(() => opened.close())
      return sceneOn(opened.store)
    },
  }
}

test.for(Object.entries(await sized(inQuickRun, onMongo)()))(
  'in %s an empty state is zero, and each backlog has an age',
  async ([name, open], context) => {
    const { once, store, add } = await open(context)
    const sampler = samplerOf(once)
    const later = once.define('archive', { handler: () => {} })
    await later.start(job('later'), { delayMs: HOUR_MS })
    const empty = await vi.waitUntil(async () => {
      const ages = await valuesOf(sampler, 'standstill_oldest_seconds')
      return 'transactions blocking' in ages && ages
    }, UNTIL)
    expect(Object.values(empty)).toEqual(Array(name === 'PostgreSQL' ? 20 : 17).fill(0))

    const failing = once.define('fail', { failuresMax: 1, handler: () => Promise.reject(new RangeError('private')) })
    await expect(failing.run(job('parked'))).rejects.toThrow()
    const call = () => Promise.reject(Object.assign(new Error('private'), { status: 500 }))
    const unknown = once.run(job('unknown'), (op) => op.effect('post', { request: 1, delivery: 'at-most-once', call }))
    await expect(unknown).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    await once.define('mail', { handler: () => {} }).start(job('m-1'))
    await once.define('pay', { handler: () => {} }).startMany([job('p-1'), job('p-2')])
    await add('a', 'a', 'a', 'a')
    const taken = await store.outbox.acquire(0, crypto.randomUUID(), HOUR_MS)
    if (taken.kind !== 'acquired') throw new Error('no lane')
    const [parked = 0, large = 0] = (await store.outbox.read(0, [], 2, 1_000_000)).rows.map(({ seq }) => seq)
    await store.outbox.park(taken.lease, HOUR_MS, [
      { seq: parked, reason: 'returned', error: '', delayMs: HOUR_MS, counts: true },
    ])
    await store.outbox.quarantine(taken.lease, HOUR_MS, [{ seq: large, reason: 'invalid', error: '', stopsKey: false }])
    await store.inbox.wait(['a', 'b', 'b'].map((consumer) => waitingOf(markOf('a', { consumer }))))
    await store.inbox.quarantine([quarantineOf(markOf())])

    const counts = {
      'operations due': 3,
      'operations unknown': 1,
      'operations parked': 1,
      'outbox pending': 2,
      'outbox parked': 1,
      'outbox quarantined': 1,
      'inbox waiting': 3,
      'inbox quarantined': 1,
    }
    await vi.waitFor(async () => {
      const ages = await valuesOf(sampler, 'standstill_oldest_seconds')
      expect(aboveZero(ages).sort()).toEqual(Object.keys(counts).sort())
      expect(Math.max(...Object.values(ages))).toBeLessThan(HOUR_MS / 1_000)
      expect(await valuesOf(sampler, 'standstills')).toEqual(
        name === 'memory'
          ? ZEROS
          : { ...counts, ...ZEROS, ...(name === 'PostgreSQL' && ON_POSTGRES), 'effects unaccounted': 0 },
      )
      expect(aboveZero(await valuesOf(sampler, 'sample_failed'))).toEqual([])
    }, UNTIL)
    const capped = await (await store.inspector?.())?.backlogs?.(2)
    if (name !== 'memory')
      expect(capped).toMatchObject({ 'operations.due': { count: 2 }, 'inbox.waiting': { count: 2 } })
  },
)

describe('a sampler on a store with only operations', () => {
  /** The clock stands still, so that the sampler's bounds do not depend on the machine. */
  async function sampled({ onTestFinished }: TestContext, cacheMs?: number) {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
    onTestFinished(() => void vi.useRealTimers())
    const overdueMs = vi.fn(async () => 7_000)
    const sampler = samplerOf(createOnce({ store: bareStore(undefined, {}, { overdueMs }) }), cacheMs)
    const state = async () => {
      const readings = (await sampler.sample()).filter(({ value }) => value > 0)
      return readings.map(({ gauge, labels, value }) => [gauge, ...Object.values(labels), value].join(' '))
    }
    expect(await state()).toEqual([LAG])
    return { overdueMs, state }
  }
  const LAG = 'purge_lag_seconds operation 7'

  test('reads again only after cacheMs', async (context) => {
    const { overdueMs, state } = await sampled(context, 10_000)
    await vi.advanceTimersByTimeAsync(9_999)
    await state()
    expect(overdueMs).toHaveBeenCalledTimes(1)
    await vi.advanceTimersByTimeAsync(1)
    await Promise.all([state(), state()])
    expect(overdueMs).toHaveBeenCalledTimes(2)
  })

  test('repeats a slow read less often', async (context) => {
    const { overdueMs, state } = await sampled(context, 10_000)
    overdueMs.mockImplementationOnce(async () => vi.advanceTimersByTime(1_000) && 7_000)
    const calls: number[] = []
    for (const ms of [10_000, 30_000, 30_000]) {
      await vi.advanceTimersByTimeAsync(ms)
      expect(await state()).toEqual([LAG])
      calls.push(overdueMs.mock.calls.length)
    }
    expect(calls).toEqual([2, 2, 3])
  })

  test('keeps its values through a failure, and names only the code', async (context) => {
    const { overdueMs, state } = await sampled(context)
    overdueMs.mockRejectedValueOnce(new OnceError('SCHEMA_MISSING', 'private'))
    expect(await state()).toEqual([LAG, 'sample_failed SCHEMA_MISSING 1'])
    overdueMs.mockRejectedValueOnce(new Error('private'))
    expect(await state()).toEqual([LAG, 'sample_failed UNEXPECTED 1'])
    expect(await state()).toEqual([LAG])
  })

  test('waits once for a database that hangs, and asks it nothing more until it answers', async (context) => {
    const { overdueMs, state } = await sampled(context)
    let answer = (_ms: number) => {}
    await Promise.all([
      new Promise<void>((asked) => {
        overdueMs.mockImplementationOnce(() => {
          asked()
          return new Promise((resolve) => {
            answer = resolve
          })
        })
      }).then(() => vi.advanceTimersByTimeAsync(2_000)),
      expect(state()).resolves.toEqual([LAG, 'sample_age_seconds 2']),
    ])
    await vi.advanceTimersByTimeAsync(8_000)
    expect(await state()).toEqual([LAG, 'sample_failed STORE_UNAVAILABLE 1', 'sample_age_seconds 10'])
    expect(overdueMs).toHaveBeenCalledTimes(2)
    answer(7_000)
    await vi.waitFor(async () => expect(await state()).toEqual([LAG]), UNTIL)
  })
})
