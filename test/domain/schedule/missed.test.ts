/** Every tick gets a job or an event that names it. */
import { expect, test, vi } from 'vitest'
import type { SchedulerEvent } from '../../../src/index.ts'
import type { MemoryStore } from '../../../tools/memory/store/index.ts'
import { type Options, processOn, storeAt } from './on-fake-clock.ts'

const HOURLY = { cron: '0 * * * *' }

function told(events: readonly SchedulerEvent[]): string[] {
  const time = ({ local }: { readonly local: string }) => local.slice(8, 16)
  return events.flatMap((one) => {
    if (one.event === 'ticked') return one.ticks.map((tick) => `ticked ${time(tick)}`)
    return one.event === 'skipped' ? `${one.reason} ${one.count} ${time(one.first)} ${time(one.tick)}` : []
  })
}

/** A process that starts and stops at this time. */
async function runAt(store: MemoryStore, time: string, options: Options) {
  vi.setSystemTime(new Date(time))
  const process = processOn(store)
  const schedule = process.schedule(options)
  await schedule.start()
  await schedule.stop()
  return { told: told(process.events), warnings: process.warnings }
}

test.for<[string, Options, string[]]>([
  ['last', HOURLY, ['ticked 10T12:00', 'late 2 10T10:00 10T11:00']],
  ['none', { ...HOURLY, catchUp: 'none' }, ['late 3 10T10:00 10T12:00']],
  ['all', { ...HOURLY, catchUp: 'all' }, ['ticked 10T10:00', 'ticked 10T11:00', 'ticked 10T12:00']],
  [
    'all within two hours',
    { ...HOURLY, catchUp: 'all', catchUpMaxMs: 7_200_000 },
    ['ticked 10T11:00', 'ticked 10T12:00', 'late 1 10T10:00 10T10:00'],
  ],
  ['last of very many', { everyMs: 1_000 }, ['ticked 10T12:30', 'late 1000 10T09:30 10T12:29']],
])('after downtime, catchUp %s reports the ticks that it leaves out, once', async ([, options, expected]) => {
  const store = storeAt('2026-03-10T09:30Z')
  expect((await runAt(store, '2026-03-10T09:30Z', options)).told).toEqual([])
  expect((await runAt(store, '2026-03-10T12:30Z', options)).told).toEqual(expected)
  expect((await runAt(store, '2026-03-10T12:30Z', options)).told).toEqual([])
})

test.for<[string, Partial<Options>, string[]]>([
  ['runs by default', {}, ['ticked 01T03:00']],
  ['runs with catchUp all', { catchUp: 'all' }, ['ticked 01T03:00']],
  ['is left out after catchUpMaxMs', { catchUpMaxMs: 86_400_000 }, ['late 1 01T03:00 01T03:00']],
  ['is left out with catchUp none', { catchUp: 'none' }, ['late 1 01T03:00 01T03:00']],
])('a monthly tick that is three weeks late %s', async ([, policy, expected]) => {
  const options = { cron: '0 3 1 * *', ...policy }
  const store = storeAt('2026-07-31T12:00Z')
  await runAt(store, '2026-07-31T12:00Z', options)
  expect((await runAt(store, '2026-08-22T08:00Z', options)).told).toEqual(expected)
  expect((await runAt(store, '2026-08-22T09:00Z', options)).told).toEqual([])
})

test.for<[Options, number]>([
  [HOURLY, 1],
  [{ ...HOURLY, catchUp: 'last' }, 0],
  [{ ...HOURLY, catchUp: 'none' }, 0],
  [{ ...HOURLY, catchUp: 'all' }, 1],
  [{ ...HOURLY, catchUp: 'all', catchUpMaxMs: 7_200_000 }, 0],
  [{ cron: '0 0 1 4 *', catchUp: 'last' }, 1],
])('late ticks cause a warning only if a default has left them out: %j', async ([options, count]) => {
  const store = storeAt('2026-03-10T09:30Z')
  await runAt(store, '2026-03-10T09:30Z', options)
  const { told, warnings } = await runAt(store, '2026-06-10T12:30Z', options)
  expect(told).toContainEqual(expect.stringMatching(/^late/))
  expect(warnings).toEqual(Array(count).fill(expect.stringMatching(/^tick-missed: .*catchUp/)))
})

test('by default, catchUp all starts the ticks of only the last day', async () => {
  const options = { cron: '0 */12 * * *', catchUp: 'all' } as const
  const store = storeAt('2026-03-01T01:00Z')
  await runAt(store, '2026-03-01T01:00Z', options)
  const { told } = await runAt(store, '2026-03-10T13:00Z', options)
  expect(told).toEqual(['ticked 10T00:00', 'ticked 10T12:00', 'late 17 01T12:00 09T12:00'])
})

test('overlap skip names each tick that it leaves out, and does not warn', async () => {
  const options = { everyMs: 30_000, catchUp: 'none', overlap: 'skip' } as const
  const store = storeAt('2026-03-10T09:00Z')
  for (const time of ['09:00:01', '09:00:31']) await runAt(store, `2026-03-10T${time}Z`, options)
  const { told, warnings } = await runAt(store, '2026-03-10T09:02:31Z', options)
  expect(warnings).toEqual([])
  expect(told).toEqual(['overlap 1 10T09:02 10T09:02', 'overlap 1 10T09:02 10T09:02', 'late 2 10T09:01 10T09:01'])
})

test('changed times report their ticks before the deploy, and those that the former times have missed', async () => {
  const store = storeAt('2026-03-10T00:00Z')
  await runAt(store, '2026-03-10T00:00Z', { cron: '0 9 * * *' })
  expect((await runAt(store, '2026-03-10T05:00Z', { cron: '0 3 * * *' })).told).toEqual(['changed 1 10T03:00 10T03:00'])
  expect((await runAt(store, '2026-03-11T05:00Z', { cron: '0 7 * * *' })).told).toEqual([
    'changed 1 10T07:00 10T07:00',
    'changed 1 11T03:00 11T03:00',
  ])
})

test('a tick that a process with other times has passed is reported', async () => {
  const store = storeAt('2026-03-10T09:30Z')
  const sleeping = processOn(store)
  await sleeping.schedule(HOURLY).start()
  await runAt(store, '2026-03-10T10:00:30Z', { everyMs: 10_000, catchUp: 'all' })
  await vi.advanceTimersByTimeAsync(31_000)
  expect(told(sleeping.events)).toEqual([])
  await runAt(store, '2026-03-10T11:00:30Z', { cron: '7 7 * * *', catchUp: 'none' })
  await runAt(store, '2026-03-10T11:00:40Z', { cron: '8 8 * * *' })
  await vi.advanceTimersByTimeAsync(31_000)
  expect(told(sleeping.events)).toEqual(['changed 1 10T11:00 10T11:00'])
})

test('times that the clocks skip start one job, and the others are reported', async () => {
  const options = { cron: '0,30 2,3 * * *', timeZone: 'Europe/Berlin', catchUp: 'all' } as const
  const store = storeAt('2026-03-28T12:00Z')
  await runAt(store, '2026-03-28T12:00Z', options)
  const { told, warnings } = await runAt(store, '2026-03-29T11:00Z', options)
  expect(told).toEqual(['ticked 29T02:00', 'ticked 29T03:30', 'daylightSaving 2 29T02:30 29T03:00'])
  expect(warnings).toEqual([expect.stringContaining('2 ticks from 2026-03-29T02:30 to 2026-03-29T03:00')])
  expect((await runAt(store, '2026-03-30T11:00Z', options)).warnings).toEqual([])
})

test('a tick whose payload has failed until the next one is reported, and start does not wait for it', async () => {
  const payload = ({ local }: { readonly local: string }) => (local.endsWith('10:00') ? new Map() : null)
  const store = storeAt('2026-03-10T09:30Z')
  await runAt(store, '2026-03-10T09:30Z', HOURLY)
  vi.setSystemTime(new Date('2026-03-10T10:59:59Z'))
  const { schedule, events, warnings } = processOn(store)
  await schedule({ ...HOURLY, payload }).start()
  expect(warnings).toEqual([expect.stringMatching(/^tick-failed/)])
  await vi.advanceTimersByTimeAsync(12_000)
  expect(told(events)).toEqual(['ticked 10T11:00', 'payload 1 10T10:00 10T10:00'])
})
