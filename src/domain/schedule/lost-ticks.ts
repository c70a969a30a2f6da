/**
 * Lost ticks: those whose jobs may have run in a lost window.
 *
 * @module
 */

import type { LostWindow } from '../../contracts/store/job/lost-window.ts'
import type { Store } from '../../contracts/store/store.ts'
import { tickKey } from '../job/naming/tick-key.ts'
import { identify } from '../operation/identity.ts'
import { lastTick } from './catch-up.ts'
import { storedSchedules } from './lateness.ts'
import { listedIn, ticksIn } from './listed-ticks.ts'
import { readable } from './position.ts'

/** Bounds the ticks that were overdue before the window, because a removed schedule has any number of them. */
const OVERDUE_MAX = 1_000

/** The ids of the jobs that the stored schedules may have started in the window. */
export async function lostTicks(
  store: Pick<Store<unknown>, 'progress'>,
  { fromMs, toMs }: LostWindow,
): Promise<string[]> {
  return (await storedSchedules(store)).flatMap((line) => {
    const position = line.stored
    const schedule = position.times && readable(position.times)
    if (schedule === undefined) return []
    const from = new Date(Math.max(fromMs, position.at.getTime()))
    const ticks = [...schedule.between(position.at, from, OVERDUE_MAX), ...lastTick(schedule, position.at, from)]
    for (let tick = schedule.next(from); tick && tick.at.getTime() <= toMs; tick = schedule.next(tick.at))
      ticks.push(tick)
    // An operator may have started the listed ones in the window.
    ticks.push(...listedIn(position).flatMap((range) => ticksIn(range, OVERDUE_MAX)))
    const [, ...scope] = JSON.parse(line.scope) as string[]
    return [...new Set(ticks.map(({ at }) => identify(scope, tickKey(line.name, at.toISOString())).id))]
  })
}
