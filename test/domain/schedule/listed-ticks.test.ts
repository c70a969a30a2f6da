/** Missed ticks that wait for an operator. */
import { expect, test, vi } from 'vitest'
import { missedTickFindings } from '../../../src/admin/inspection/missed-ticks.ts'
import { storedSchedules } from '../../../src/domain/schedule/lateness.ts'
import { RANGES_MAX } from '../../../src/domain/schedule/listed-ticks.ts'
import { createOnce, type Tick } from '../../../src/index.ts'
import { type Options, type Process, processOn, storeAt } from './on-fake-clock.ts'

const ACT = { actor: 'ann', reason: 'outage' }
const REPORT = { schedule: 'report' }
const HOUR_MS = 3_600_000
const payload = ({ at }: Tick) => at.toISOString()
const at = (time: string) => new Date(`2026-03-${time}Z`)
const short = (instant: string) => instant.slice(8, 16)

/** An hourly schedule that has run at 09:30 on the 10th. */
async function scene(given: Options = {}) {
  const store = storeAt('2026-03-10T09:30Z')
  const { admin } = createOnce({ store, quiet: true })
  const processes: Process[] = []
  const start = async (time: Date, options: Options = {}) => {
    vi.setSystemTime(time)
    const process = processOn(store)
    processes.push(process)
    const running = process.schedule({ cron: '0 * * * *', payload, ...given, ...options })
    await running.start()
    return running
  }
  const visit = async (time: Date, options?: Options) => await (await start(time, options)).stop()
  const warnings = () => processes.flatMap((one) => one.warnings)
  const events = () => processes.flatMap((one) => one.events)
  const started = () => events().flatMap((one) => (one.event === 'ticked' ? one.ticks.map(payload).map(short) : []))
  const listed = async () =>
    missedTickFindings(await storedSchedules(store)).flatMap(({ count, ticks }) => {
      if (ticks === undefined) return []
      return `${count}${ticks.isCut ? '+' : ''} ${short(ticks.first)} ${short(ticks.last)}${ticks.isQueued ? ' queued' : ''}`
    })
  await visit(at('10T09:30'))
  return { store, admin, warnings, start, visit, started, listed }
}

test('the ticks of two outages are listed once, and each starts once after catchUp', async () => {
  const { admin, warnings, visit, started, listed } = await scene()
  for (const time of ['10T12:30', '10T12:40', '10T14:30']) await visit(at(time))
  expect(warnings()[0]).toMatch(/^tick-missed: .* catch-up report --actor/)
  expect(await admin.catchUp(REPORT, { ...ACT, dryRun: true })).toBe('queued')
  expect(await listed()).toEqual(['3 10T10:00 10T13:00'])

  expect(await admin.catchUp(REPORT, ACT)).toBe('queued')
  expect(await admin.catchUp(REPORT, ACT)).toBe('notFound')
  expect(await listed()).toEqual(['3 10T10:00 10T13:00 queued'])
  await visit(at('10T15:10'))
  await visit(at('10T15:20'))
  expect(started()).toEqual(['10T12:00', '10T14:00', '10T15:00', '10T10:00', '10T11:00', '10T13:00'])
  expect(await listed()).toEqual([])
})

test.for<[string, Options]>([
  ['a stated catchUp', { catchUp: 'last' }],
  ['a constant payload', { payload: null }],
])('%s lists nothing', async ([, options]) => {
  const { visit, started, listed } = await scene(options)
  await visit(at('10T12:30'))
  expect([started(), await listed()]).toEqual([['10T12:00'], []])
})

test('ticks that overlap leaves out are not listed', async () => {
  const { visit, started, listed } = await scene({ overlap: 'skip' })
  for (const time of ['10T10:30', '10T11:30', '10T12:30']) await visit(at(time))
  expect([started(), await listed()]).toEqual([['10T10:00'], []])
})

test('a restart within one interval and a rolling deploy of other times list nothing', async () => {
  const { start, started, listed } = await scene()
  const former = await start(at('10T10:59'))
  await start(at('10T10:59'), { cron: '*/10 * * * *' })
  await vi.advanceTimersByTimeAsync(HOUR_MS / 2)
  await former.stop()
  expect([started(), await listed()]).toEqual([['10T10:00', '10T11:00', '10T11:10', '10T11:20'], []])
})

test('dismissed ticks get no job, even if they were queued, and other scopes keep theirs', async () => {
  const { admin, visit, started, listed } = await scene()
  await visit(at('10T09:30'), { scope: 'other' })
  await visit(at('10T12:30'))
  await visit(at('10T13:30'), { scope: 'other' })
  await admin.catchUp({ ...REPORT, scope: 'schedule' }, ACT)
  expect(await admin.catchUp({ schedule: 'unknown' }, { ...ACT, dismiss: true })).toBe('notFound')
  expect(await admin.catchUp({ ...REPORT, scope: 'schedule' }, { ...ACT, dismiss: true })).toBe('dismissed')
  await visit(at('10T13:40'))
  expect([started(), await listed()]).toEqual([['10T12:00', '10T13:00', '10T13:00'], ['3 10T10:00 10T12:00']])
})

test('the position stays bounded, and no tick that had a job starts again', async () => {
  const { store, admin, visit, started, listed } = await scene()
  const outages = RANGES_MAX + 5
  const after = (count: number) => new Date(at('10T09:30').getTime() + count * 2 * HOUR_MS)
  for (let count = 1; count <= outages; count++) await visit(after(count))
  expect((await storedSchedules(store))[0]?.stored.missed).toHaveLength(RANGES_MAX)
  expect(await listed()).toEqual([`${outages} 10T10:00 14T22:00`])
  await admin.catchUp(REPORT, ACT)
  await visit(after(outages))
  expect(started()).toEqual([...new Set(started())])
  expect(started()).toHaveLength(2 * outages - 6)
  expect(await listed()).toEqual(['6 10T10:00 10T20:00'])
})

test('thousands of queued ticks start in batches, and hold up neither start nor the current ticks', async () => {
  const { admin, start, visit, started, listed } = await scene({ cron: '* * * * *' })
  await visit(at('11T09:30:59'))
  expect(await listed()).toEqual(['1000+ 10T09:31 11T09:29'])
  await admin.catchUp(REPORT, ACT)
  await start(at('11T09:30:59'))
  expect(started()).toHaveLength(1 + 100)
  await vi.advanceTimersByTimeAsync(5_000)
  expect(started().at(-1)).toBe('11T09:29')
  expect([started().length, new Set(started()).size, await listed()]).toEqual([1_441, 1_441, []])
})

test('a tick whose payload fails is listed, and while it is queued the current ticks start', async () => {
  const failing = (tick: Tick) => (tick.local.endsWith('10:00') ? new Map() : payload(tick))
  const { admin, warnings, start, visit, started, listed } = await scene({ payload: failing, pollMs: HOUR_MS })
  const running = await start(at('10T10:59:59'))
  await vi.advanceTimersByTimeAsync(60_000)
  await admin.catchUp(REPORT, ACT)
  await vi.advanceTimersByTimeAsync(2 * HOUR_MS - 58_000)
  await running.stop()
  expect([started(), await listed()]).toEqual([['10T11:00', '10T12:00', '10T13:00'], ['1 10T10:00 10T10:00 queued']])
  expect(warnings()).toContainEqual(expect.stringMatching(/^tick-failed: .*catch-up report --dismiss/))
  await visit(at('10T13:30'), { payload })
  expect([started().at(-1), await listed()]).toEqual(['10T10:00', []])
})

test('an outage of days that ends with other times is listed by those', async () => {
  const { visit, started, listed } = await scene({ cron: '0 9 * * *' })
  await visit(at('15T05:00'), { cron: '0 3 * * *' })
  expect([started(), await listed()]).toEqual([['15T03:00'], ['3 12T03:00 14T03:00']])
})

test('listed ticks keep their times when the schedule gets other ones and a catchUp', async () => {
  const { admin, visit, started } = await scene()
  await visit(at('10T12:30'))
  await admin.catchUp(REPORT, ACT)
  await visit(at('10T12:40'), { cron: '5 * * * *', catchUp: 'none' })
  expect(started()).toEqual(['10T12:00', '10T10:00', '10T11:00'])
})

test('ticks that are due again after the clock was set back leave the list', async () => {
  const { visit, listed } = await scene()
  await visit(at('20T09:30'))
  await visit(at('10T11:30'))
  expect(await listed()).toEqual(['2 10T10:00 10T11:00'])
})

test('the ticks of a retired schedule are listed only if it runs again', async () => {
  const { admin, visit, listed } = await scene()
  await visit(at('10T12:30'))
  await admin.retire({ ...REPORT, scope: 'schedule' })
  expect(await listed()).toEqual([])
  await visit(at('10T12:40'))
  expect(await listed()).toEqual(['2 10T10:00 10T11:00'])
})

test('catchUp refuses a missing name, a missing actor and unknown options', async () => {
  const { admin } = await scene()
  await expect(admin.catchUp({} as never, ACT)).rejects.toThrow('schedule takes a name')
  await expect(admin.catchUp(REPORT, { reason: 'why' } as never)).rejects.toThrow('actor is required')
  await expect(admin.catchUp(REPORT, { ...ACT, dismis: true } as never)).rejects.toThrow('dismis')
})
