/**
 * Lost ticks: those whose jobs may have run in a lost window.
 *
 * @module
 */

import type { LostWindow } from '../../contracts/store/job/lost-window.ts'
import type { ScheduleRow } from '../../contracts/store/schedule-rows.ts'
import type { Store } from '../../contracts/store/store.ts'
import { tickKey } from '../job/naming/tick-key.ts'
import { identify } from '../operation/identity.ts'
import { lastTick } from './catch-up.ts'
import type { Schedule, Tick } from './cron-ticks.ts'
import { storedSchedules } from './lateness.ts'
import { listedIn, ticksIn } from './listed-ticks.ts'
import type { Position } from './position.ts'
import { parsedOnce, storedPositionOf } from './stored/stored-position.ts'

/** Bounds the ticks that were overdue before the window, because a removed schedule has any number of them. */
const OVERDUE_MAX = 1_000

export type DueSchedule = Pick<ScheduleRow, 'scope' | 'key' | 'position'>
type Pages = Iterable<readonly DueSchedule[]> | AsyncIterable<readonly DueSchedule[]>

/**
 * The ids of the jobs that schedules may have started in the window.
 *
 * @param pages - The schedules of `kind.schedule` that are listed, or due by the window's end.
 */
export async function lostTicks(
  store: Pick<Store<unknown>, 'progress'>,
  window: LostWindow,
  pages: Pages,
): Promise<string[]> {
  const idsOf = (scope: readonly string[], name: string, position: Position, times = position.times) =>
    ticksOf(position, times && parsedOnce(times), window).map(
      ({ at }) => identify(scope, tickKey(name, at.toISOString())).id,
    )
  const ids = (await storedSchedules(store)).map(({ scope, name, stored }) =>
    idsOf((JSON.parse(scope) as string[]).slice(1), name, stored),
  )
  for await (const rows of pages) {
    for (const row of rows) {
      const position = storedPositionOf(row)
      for (const { times } of [position, ...(position.former ?? [])])
        ids.push(idsOf(JSON.parse(row.scope) as string[], row.key, position, times))
    }
  }
  return [...new Set(ids.flat())]
}

function ticksOf(position: Position, schedule: Schedule | undefined, { fromMs, toMs }: LostWindow): Tick[] {
  if (schedule === undefined) return []
  const from = new Date(Math.max(fromMs, position.at.getTime()))
  const ticks = [...schedule.between(position.at, from, OVERDUE_MAX), ...lastTick(schedule, position.at, from)]
  for (let tick = schedule.next(from); tick && tick.at.getTime() <= toMs; tick = schedule.next(tick.at))
    ticks.push(tick)
  // An operator may have started the listed ones in the window.
  return [...ticks, ...listedIn(position).flatMap((range) => ticksIn(range, OVERDUE_MAX))]
}
