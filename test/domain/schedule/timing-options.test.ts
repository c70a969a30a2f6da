import { expect, test } from 'vitest'
import { dueTicks } from '../../../src/domain/schedule/catch-up.ts'
import { continuesAfter } from '../../../src/domain/schedule/position.ts'
import { scheduleOf, type Times } from '../../../src/domain/schedule/timing-options.ts'

const POLICY = { catchUp: 'all', catchUpMaxMs: 86_400_000 } as const
const NOON = new Date('2026-03-10T12:00Z')
const THREE = { cron: '0 3 * * *' }
const NINE = { cron: '0 9 * * *' }

test.each<[string, Times | undefined, string, Times, string[]]>([
  ['another hour', THREE, '10T03:00', NINE, []],
  ['another zone', THREE, '10T03:00', { ...THREE, timeZone: 'America/New_York' }, []],
  ['a further hour', THREE, '10T03:00', { cron: '0 3,9 * * *' }, []],
  ['an interval', THREE, '10T03:00', { everyMs: 3_600_000 }, []],
  ['another hour after an outage', THREE, '09T03:00', NINE, ['10T09:00']],
  ['another spelling after an outage', THREE, '09T03:00', { cron: '0 3 * * 0-6' }, ['10T03:00']],
  ['its own times after an outage and an abandoned deploy', { cron: '0 9 1 * *' }, '09T03:00', THREE, ['10T03:00']],
  ['the repair of too large a step after an outage', { cron: '0 3-9/90 * * *' }, '09T03:00', THREE, ['10T03:00']],
  ['the repair of 0-sun after an outage', { cron: '0 9 * * 0-SUN,2' }, '08T09:00', NINE, ['10T09:00']],
  ['every day after 0-sun, which meant Sunday', { cron: '0 9 * * 0-SUN' }, '08T09:00', NINE, []],
  ['former times that cannot be read', { cron: '0 3 L * *' }, '09T03:00', NINE, []],
  ['another hour than an earlier release had', undefined, '10T03:00', NINE, []],
  ['the hour of an earlier release after an outage', undefined, '09T03:00', THREE, ['10T03:00']],
])('R37: a deploy with %s starts only ticks that were missed', (_what, former, last, times, started) => {
  const at = new Date(`2026-03-${last}Z`)
  const schedule = scheduleOf(times)
  const after = continuesAfter(schedule, { at, started: at.toISOString(), times: former }, NOON, POLICY)
  expect(dueTicks(schedule, after, NOON, POLICY).map((tick) => tick.at.toISOString().slice(8, 16))).toEqual(started)
})
