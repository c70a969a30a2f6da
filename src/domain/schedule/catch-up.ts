/**
 * Catch-up: which ticks are started now, when some were missed. Pure.
 *
 * @module
 */

import type { Schedule, Tick } from './cron-ticks.ts'

export type CatchUp = 'all' | 'last' | 'none'

export interface CatchUpPolicy {
  readonly catchUp: CatchUp
  readonly catchUpMaxMs: number | undefined
  /** The program has set `catchUp`. */
  readonly isStated?: boolean | undefined
  /** The ticks that it leaves out wait for an operator, because each may stand for a period of its own. */
  readonly listsMissed?: boolean | undefined
}

/** How far the latest tick may lie back, at most and by default. */
export const BACK_MAX_MS = 2_592_000_000
/** The default for the other ticks of `all`, of which a month can hold millions. */
const ALL_BACK_MS = 86_400_000
/** Later than this a tick counts as missed. */
export const LATE_MS = 60_000
/** Ticks of one transaction. */
export const TICKS_MAX = 100
const WALK = 1_000

/**
 * Ticks after `last` up to `now` that are to be started, oldest first, at most TICKS_MAX; more of them come with the
 * next call, after the last of these. None if a clock was set back to before `last`.
 *
 * @param waitedMs - Does not count as lateness.
 */
export function dueTicks(
  schedule: Pick<Schedule, 'between'>,
  last: Date,
  now: Date,
  { catchUp, catchUpMaxMs }: CatchUpPolicy,
  waitedMs = 0,
): readonly Tick[] {
  const from = (backMs: number) => new Date(Math.max(last.getTime(), now.getTime() - waitedMs - backMs))
  if (catchUp === 'none') return schedule.between(from(LATE_MS), now, TICKS_MAX)
  const ticks = catchUp === 'all' ? schedule.between(from(catchUpMaxMs ?? ALL_BACK_MS), now, TICKS_MAX) : []
  return ticks.length > 0 ? ticks : lastTick(schedule, from(catchUpMaxMs ?? BACK_MAX_MS), now)
}

/** Whether the program's own options leave out the late ticks before `due`, so that no default has a part in it. */
export function isIntended({ catchUp, catchUpMaxMs, isStated }: CatchUpPolicy, due: readonly Tick[]): boolean {
  const needsNoBound = catchUp === 'none' || (catchUp === 'last' && due.length > 0)
  return isStated === true && (needsNoBound || catchUpMaxMs !== undefined)
}

/**
 * Searches backwards for the latest tick. An outage can span millions of ticks, and walking over them would block this
 * process, including its lease renewals.
 */
export function lastTick(schedule: Pick<Schedule, 'between'>, from: Date, now: Date): readonly Tick[] {
  for (let backMs = LATE_MS; ; backMs *= 8) {
    let start = new Date(Math.max(from.getTime(), now.getTime() - backMs))
    const isAll = start.getTime() === from.getTime()
    for (let found: Tick | undefined; ; start = found.at) {
      const ticks = schedule.between(start, now, WALK)
      found = ticks.at(-1) ?? found
      if (ticks.length === WALK && found !== undefined) continue
      if (found !== undefined) return [found]
      if (isAll) return []
      break
    }
  }
}
