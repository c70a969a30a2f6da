/** The purge that runs by itself: its timer, its turns and its failures. */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createOnce, OnceError } from '../../src/index.ts'
import { memoryBroker } from '../../tools/memory/broker/index.ts'
import { memory } from '../../tools/memory/store/index.ts'
import { memoryHarness } from '../support/harnesses/memory.ts'
import { holdClock } from '../support/held-clock.ts'
import { bareStore } from '../support/scenes/partial-store.ts'
import { HOUR_MS, MINUTE_MS, onEveryStore, type Purger, purger } from './rounds.ts'

describe('in memory', () => onEveryStore(memoryHarness, false))

async function withExpired(count: number, options: Parameters<typeof purger>[1] = {}) {
  const store = memory()
  const one = purger(store, options)
  await one.add(count)
  store.database.advance(HOUR_MS)
  return { ...one, store }
}

/** Makes every batch of records look as if more were due, and calls `after` at its end. */
function endless(store: ReturnType<typeof memory>, after: (batches: number) => unknown): () => number {
  let batches = 0
  store.operations.purge = async () => {
    await after(++batches)
    return { removed: 0, erased: 0, after: '0' }
  }
  return () => batches
}

describe('the timer', () => {
  const pollMs = 30_000
  const kindOf = ({ once }: Purger) => once.define('job', { handler() {} })
  const started = async <Part extends { start(): Promise<void>; stop(): Promise<void> }>(part: Part) => {
    await part.start()
    onTestFinished(() => part.stop())
    return part
  }
  const worker = (one: Purger) => started(one.once.worker({ kinds: [kindOf(one)], pollMs }))

  test('starts a minute after a worker, relay, consumer or listener, unless it is off or the part has stopped', async () => {
    const broker = memoryBroker()
    broker.queue('all', { topics: ['#'] })
    const on = () => withExpired(1, { purge: true })
    const purging = [await on(), await on(), await on(), await on()] as const
    // Without the option it is off in tests.
    const others = [
      await withExpired(1, { purge: false }),
      await withExpired(1),
      await on(),
      await on(),
      await on(),
    ] as const
    const batches = [...purging, ...others].map(({ store }) => vi.spyOn(store.operations, 'purge'))
    // The other timers stay real, so that no loop has to keep up with this clock.
    const due: { readonly timer: NodeJS.Timeout; readonly fire: () => void }[] = []
    const real = setTimeout
    const spy = vi.spyOn(globalThis, 'setTimeout').mockImplementation((fire: () => void, ms = 0) => {
      const timer = real(fire, fire.name === 'purgeNow' ? HOUR_MS : ms)
      if (fire.name === 'purgeNow' && ms >= MINUTE_MS && ms <= 1.5 * MINUTE_MS) due.push({ timer, fire })
      return timer
    })
    onTestFinished(() => spy.mockRestore())
    await worker(purging[0])
    await started(purging[1].once.relay({ broker }))
    await started(purging[2].once.consumer({ name: 'c', source: broker.source('all'), handle() {} }))
    const listeners = await purging[3].once.listen({ l: { topics: ['a'], handle() {} } })
    onTestFinished(() => listeners.stop())
    expect(due).toHaveLength(4)
    await worker(others[0])
    await worker(others[1])
    expect(due).toHaveLength(4)
    await (await worker(others[2])).stop()
    await started(others[3].once.schedule('s', { everyMs: HOUR_MS, kind: kindOf(others[3]), payload: null }))
    expect(due.map(({ timer }) => timer.hasRef())).toEqual(Array(6).fill(false))
    for (const { timer, fire } of due.splice(0).reverse()) {
      clearTimeout(timer)
      fire()
    }
    const counts = () => batches.map(({ mock }) => mock.calls.length)
    await vi.waitFor(() => expect(counts()).toEqual([1, 1, 1, 1, 0, 0, 0, 0, 0]), 60_000)
  })

  test('refuses a wrong option', () => {
    for (const purge of ['no', null, { everyMs: 1 }, { historyMs: -1 }]) {
      expect(() => createOnce({ store: memory(), purge: purge as never })).toThrow(/purge/)
    }
  })
})

test('of the processes that look at once, one purges', async () => {
  const { store } = await withExpired(0)
  const batches = vi.spyOn(store.operations, 'purge')
  const all = Array.from({ length: 5 }, () => purger(store))
  await Promise.all(all.map(({ round }) => round()))
  expect(batches).toHaveBeenCalledOnce()
  expect(all.flatMap(({ warnings }) => warnings)).toEqual([])
})

test('a stop ends a round after the current batch', async () => {
  const { store, round, stop, warnings } = await withExpired(0)
  const batches = endless(store, () => stop.abort())
  await round()
  expect([batches(), warnings]).toEqual([1, []])
})

test('a round with a backlog keeps its turn, and ends if another process has taken it', async () => {
  const clock = holdClock()
  const { store, round } = await withExpired(0)
  const other = purger(store)
  const looks: number[] = []
  const batches = endless(store, async (batch) => {
    if (batch === 4) return other.stop.abort()
    // The third batch takes as long as a frozen process would.
    store.database.advance((batch === 3 ? 6 : 4) * MINUTE_MS)
    looks.push(await other.round())
    clock.advance(2 * MINUTE_MS)
  })
  await round()
  expect(batches()).toBe(4)
  expect(looks.map((ms) => ms <= MINUTE_MS)).toEqual([true, true, false])
})

test('an outage is reported once, at the third failed round in a row', async () => {
  const { store, round, warnings } = await withExpired(0)
  store.progress.read = () => Promise.reject(new OnceError('STORE_UNAVAILABLE', 'away'))
  const counts: number[] = []
  for (let turn = 0; turn < 5; turn++) counts.push(await round().then(() => warnings.length))
  expect(counts).toEqual([0, 0, 1, 1, 1])
})

test('a store without progress is purged without turns, and one that expires by itself is left alone', async () => {
  const { store } = await withExpired(1)
  const [expiring, bare] = [purger(bareStore(store, { expiresItself: true })), purger(bareStore(store))]
  await expiring.round()
  await bare.round()
  expect([expiring.removed, bare.removed, bare.warnings]).toEqual([{}, { records: 1 }, []])
})

test('the marks that an inbox removes by itself count as removed too', async () => {
  const { store, once, removed } = await withExpired(0)
  const inbox = once.inbox({ name: 'billing', handle() {} })
  await inbox.receive({ id: 'm-1', body: '1' })
  store.database.advance(365 * 24 * HOUR_MS)
  await inbox.drain()
  expect(removed).toEqual({ marks: 1 })
})
