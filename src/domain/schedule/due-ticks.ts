/**
 * Due ticks: what a schedule in code and a stored one do with the ticks since their position. Pure.
 *
 * @module
 */

import { type CatchUpPolicy, dueTicks } from './catch-up.ts'
import type { Schedule, Tick } from './cron-ticks.ts'
import { withMissed } from './listed-ticks.ts'
import { type MissedTicks, ticksBetween } from './missed.ts'
import type { Position } from './position.ts'
import type { Times } from './timing-options.ts'

export interface PassedTicks {
  /** Those that get a job, unless `overlap` leaves them out. */
  readonly ticks: readonly Tick[]
  /** Those before them that get none. */
  readonly missed: MissedTicks | undefined
  /** After both. */
  readonly position: Position
}

/** @param waitedMs - Does not count as lateness. */
export function passDueTicks(
  { schedule, times }: { readonly schedule: Schedule; readonly times: Times },
  position: Position,
  now: Date,
  policy: CatchUpPolicy,
  waitedMs = 0,
): PassedTicks {
  const ticks = dueTicks(schedule, position.at, now, policy, waitedMs)
  const until = ticks[0] === undefined ? now : new Date(ticks[0].at.getTime() - 1)
  const missed = ticksBetween(schedule, position.at, until)
  const listed = missed !== undefined && policy.listsMissed ? withMissed(position, times, missed) : position
  return { ticks, missed, position: { ...listed, at: (ticks.at(-1) ?? missed?.last)?.at ?? until } }
}
