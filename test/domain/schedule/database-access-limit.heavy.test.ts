/** Many schedules in one process leave the store to other work. */
import { expect, test, vi } from 'vitest'
import { TURNS_MAX } from '../../../src/domain/schedule/database-access-limit.ts'
import { OnceError } from '../../../src/index.ts'
import { type Options, processOn, storeAt } from './on-fake-clock.ts'

const MANY = 200
const HOUR = 3_600_000

function crowd(count: number, options: Options) {
  const store = storeAt('2026-03-10T00:30Z')
  const counts = { checks: 0, reads: 0, advances: 0, atOnce: 0, mostAtOnce: 0 }
  const outage: { before?: (() => Promise<void>) | undefined } = {}
  const [check, read] = [store.check.bind(store), store.progress.read.bind(store.progress)]
  const advanceIn = store.progress.advanceIn.bind(store.progress)
  store.check = () => {
    counts.checks += 1
    return check()
  }
  store.progress.read = async (id) => {
    counts.reads += 1
    await outage.before?.()
    return await read(id)
  }
  store.progress.advanceIn = async (...given) => {
    counts.advances += 1
    counts.mostAtOnce = Math.max(counts.mostAtOnce, ++counts.atOnce)
    return await advanceIn(...given).finally(() => (counts.atOnce -= 1))
  }
  const { schedule, events } = processOn(store)
  const schedules = Array.from({ length: count }, (_, n) => schedule({ everyMs: HOUR, ...options }, `tenant-${n}`))
  const ticked = () => events.filter(({ event }) => event === 'ticked').length
  return { store, counts, outage, schedules, ticked, start: () => Promise.all(schedules.map((one) => one.start())) }
}

const after = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms))

test('many schedules start and tick in turns, with one check, and one read and one transaction each', async () => {
  const { counts, ticked, start } = crowd(MANY, { pollMs: HOUR })
  await start()
  expect(counts).toMatchObject({ checks: 1, reads: MANY, advances: MANY })
  await vi.advanceTimersByTimeAsync(HOUR / 2 + 1_000)
  expect([ticked(), counts.reads, counts.advances]).toEqual([MANY, 2 * MANY, 2 * MANY])
  expect(counts.mostAtOnce).toBeLessThanOrEqual(TURNS_MAX)
})

test('many idle schedules look about ten times a second, and all notice that the clock has jumped', async () => {
  const { store, counts, ticked, start } = crowd(MANY, { pollMs: 1_000 })
  await start()
  await vi.advanceTimersByTimeAsync(60_000)
  // Each one polling would be 12,000 reads.
  expect(counts.reads - MANY).toBeLessThan(1_200)
  store.database.advance(HOUR)
  await vi.advanceTimersByTimeAsync(10_000)
  expect(ticked()).toBe(MANY)
})

test('an outage costs many schedules a few time-outs and few looks, and all continue soon after it', async () => {
  const { counts, outage, start } = crowd(MANY, {})
  outage.before = async () => {
    await after(1_000)
    throw new OnceError('STORE_UNAVAILABLE', 'away')
  }
  const starting = start()
  await vi.dynamicImportSettled()
  await vi.advanceTimersByTimeAsync(3_000)
  await starting
  outage.before = () => Promise.reject(new OnceError('STORE_UNAVAILABLE', 'away'))
  await vi.advanceTimersByTimeAsync(60_000)
  expect(counts.reads).toBeLessThan(1_200 + MANY)
  outage.before = undefined
  await vi.advanceTimersByTimeAsync(10_000)
  expect(counts.advances).toBe(MANY)
})

test('the wait for other schedules makes no tick too late for catchUp none', async () => {
  const { outage, ticked, start } = crowd(20, { catchUp: 'none', pollMs: HOUR })
  await start()
  outage.before = () => after(10_000)
  await vi.advanceTimersByTimeAsync(HOUR / 2 + 120_000)
  expect(ticked()).toBe(20)
})

test.each([
  ['rests while the process is busy', 1, HOUR, 'rests'],
  ['moves on in an idle process', 0, HOUR, 'moves'],
  ['moves on if a rest could cost a tick', 1, 1_000, 'moves'],
])('a long line of schedules %s', async (_name, utilization, everyMs, expected) => {
  const { counts, outage, start } = crowd(MANY, { everyMs })
  Object.assign(performance, { eventLoopUtilization: () => ({ utilization }) })
  outage.before = () => after(10)
  const starting = start()
  await vi.dynamicImportSettled()
  await vi.advanceTimersByTimeAsync(500)
  const { reads } = counts
  await vi.advanceTimersByTimeAsync(450)
  // Without any rest there are 90 reads in this time.
  expect(counts.reads - reads).toBeGreaterThan(expected === 'rests' ? 20 : 60)
  expect(counts.reads - reads).toBeLessThan(expected === 'rests' ? 45 : 100)
  outage.before = undefined
  await vi.advanceTimersByTimeAsync(500)
  await starting
})

test('a schedule that waits for its turn stops at once', async () => {
  const { counts, outage, schedules } = crowd(TURNS_MAX + 1, {})
  outage.before = () => after(1_000)
  const starting: Promise<void>[] = []
  for (const schedule of schedules) {
    starting.push(schedule.start())
    await vi.dynamicImportSettled()
  }
  await schedules.at(-1)?.stop()
  await vi.advanceTimersByTimeAsync(1_000)
  await Promise.all(starting)
  expect(counts.reads).toBe(TURNS_MAX)
})
