/**
 * Missed: the ticks that a schedule passes without starting a job. Pure.
 *
 * @module
 */

import { LATE_MS, lastTick } from './catch-up.ts'
import { cronSchedule, type Schedule, type Tick } from './cron-ticks.ts'
import { isTick, type Position, readable } from './position.ts'
import type { Times } from './timing-options.ts'
import { zoneOf } from './zone.ts'

/** Ticks in a row. */
export interface MissedTicks {
  readonly first: Tick
  readonly last: Tick
  /** Counted up to 1,000. */
  readonly count: number
}

/** An outage can span millions of ticks, and walking over them would block the process. */
export const COUNT_MAX = 1_000

/** The ticks after `after`, up to and with `until`. */
export function ticksBetween(schedule: Schedule, after: Date, until: Date): MissedTicks | undefined {
  const ticks = schedule.between(after, until, COUNT_MAX)
  const missed = summed(ticks)
  if (missed === undefined || missed.count < COUNT_MAX) return missed
  return { ...missed, last: lastTick(schedule, after, until)[0] ?? missed.last }
}

/**
 * The ticks that a change of the times leaves out: those of the new times up to the instant from which they count, and those
 * that the former times have missed.
 */
export function missedByChange(schedule: Schedule, stored: Position, from: Date, now: Date): readonly MissedTicks[] {
  if (from <= stored.at) return []
  const former = stored.times === undefined ? undefined : readable(stored.times)
  // A process with the former times may still start a tick that is barely late.
  const ofFormer = former && ticksBetween(former, stored.at, new Date(now.getTime() - LATE_MS))
  const isShared = ofFormer !== undefined && isTick(schedule, ofFormer.last.at)
  return [ticksBetween(schedule, stored.at, from), isShared ? undefined : ofFormer].filter((one) => one !== undefined)
}

/** If the clocks skip the time of `tick`, it is due at the end of the gap, and stands for all later times up to there. */
export function mergedInto({ cron, timeZone }: Times, tick: Tick): MissedTicks | undefined {
  if (cron === undefined || timeZone === undefined) return undefined
  // The later seconds of its own minute have ticks of their own.
  const named = new Date(`${tick.local.slice(0, 16)}:59.999Z`)
  const shown = new Date(tick.at.getTime() + zoneOf(timeZone).offsetAt(tick.at.getTime()))
  if (shown <= named) return undefined
  const merged = cronSchedule(cron).between(named, shown, COUNT_MAX)
  return summed(merged.map(({ local }) => ({ at: tick.at, local })))
}

function summed(ticks: readonly Tick[]): MissedTicks | undefined {
  const [first, last] = [ticks[0], ticks.at(-1)]
  return first && last && { first, last, count: ticks.length }
}
