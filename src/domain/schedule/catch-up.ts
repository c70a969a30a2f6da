/**
 * Catch-up: which ticks are started now, when some were missed. Pure.
 *
 * @module
 */

import type { Schedule, Tick } from './schedule.ts'

export type CatchUp = 'all' | 'last' | 'none'

/** Later than this a tick counts as missed. */
export const LATE_MS = 60_000
/** Ticks of one transaction. */
export const TICKS_MAX = 100
const WALK = 1_000

/**
 * Ticks after `last` up to `now` that are to be started, oldest first, at most TICKS_MAX; more of them come with the next
 * call, after the last of these. None when a clock was set back behind `last`.
 */
export function dueTicks(
  schedule: Pick<Schedule, 'between'>,
  last: Date,
  now: Date,
  policy: { readonly catchUp: CatchUp; readonly catchUpMaxMs: number },
): readonly Tick[] {
  const backMs = policy.catchUp === 'none' ? LATE_MS : policy.catchUpMaxMs
  const from = new Date(Math.max(last.getTime(), now.getTime() - backMs))
  return policy.catchUp === 'last' ? lastTick(schedule, from, now) : schedule.between(from, now, TICKS_MAX)
}

/**
 * The latest tick, looked for from the end on: an outage can hold millions of them, and while they are walked over this process
 * does nothing else, not even renew its leases.
 */
function lastTick(schedule: Pick<Schedule, 'between'>, from: Date, now: Date): readonly Tick[] {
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
