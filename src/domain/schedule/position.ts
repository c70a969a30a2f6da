/**
 * Position: how far a schedule has come, and where it continues after a deploy has changed its times. Pure.
 *
 * @module
 */

import { type CatchUpPolicy, dueTicks, LATE_MS } from './catch-up.ts'
import { storedCron } from './cron.ts'
import type { Schedule } from './cron-ticks.ts'
import { scheduleOf, type Times } from './timing-options.ts'

/** The stored progress of a schedule. */
export interface Position {
  /** Ticks up to this instant are not due any more. */
  readonly at: Date
  /** The instant of the last tick that was started. */
  readonly started?: string | undefined
  /** The times of the process that was started last. Absent if 0.1.0 has stored the position. */
  readonly times?: Times | undefined
  /** The kind of its last job. A schedule with another kind waits while this one lives. Absent in positions from before 0.5.0. */
  readonly kind?: string | undefined
  /** Ticks without a job that wait for an operator. */
  readonly missed?: readonly TickRange[] | undefined
  /** Those that an operator has told the schedule to start. */
  readonly queued?: readonly TickRange[] | undefined
}

/** Every tick of `times` from `first` to `last`, which are in ISO 8601. */
export interface TickRange {
  readonly first: string
  readonly last: string
  readonly count: number
  /** There may be more ticks than were counted. */
  readonly isCut: boolean
  /** Absent in a sum of ranges. */
  readonly times?: Times | undefined
}

export function positionOf({ position }: { readonly position: string | null }): Position | undefined {
  if (position === null) return undefined
  const stored = JSON.parse(position) as Omit<Position, 'at'> & { readonly at: string }
  return { ...stored, at: new Date(stored.at) }
}

/**
 * The instant after which the ticks of `schedule` are due, if the position does not have its times.
 *
 * A past tick of the new times was not missed while the former times were running. Only a missed tick of the former times
 * shows that no process was running, so the new times count from that tick, and otherwise from now.
 */
export function continuesAfter(
  schedule: Schedule,
  { at, started, times }: Position,
  now: Date,
  policy: CatchUpPolicy,
): Date {
  if (at >= now) return at
  // After its first tick, an earlier release has always stored the instant of a tick.
  if (times === undefined) return started === undefined || isTick(schedule, at) ? at : now
  const former = readable(times)
  if (former === undefined) return now
  // These times made the last tick, so the stored ones are left from a deploy that was abandoned.
  if (isTick(schedule, at) && !isTick(former, at)) return at
  const catchUp = policy.catchUp === 'none' ? 'none' : 'all'
  const [missed] = policy.listsMissed ? former.between(at, now, 1) : dueTicks(former, at, now, { ...policy, catchUp })
  return missed === undefined ? now : new Date(missed.at.getTime() - 1)
}

/** Whether the stored times have missed a tick, which shows that no process with them is running. */
export function isAbandoned({ at, times }: Position, now: Date): boolean {
  const next = times === undefined ? undefined : readable(times)?.next(at)
  return next !== undefined && next.at.getTime() < now.getTime() - LATE_MS
}

export function isTick(schedule: Schedule, at: Date): boolean {
  return schedule.between(new Date(at.getTime() - 1), at, 1).length > 0
}

/** Another release or version of Node.js may have known an expression or a time zone that this one does not. */
export function readable(times: Times): Schedule | undefined {
  try {
    return scheduleOf({ ...times, cron: times.cron && storedCron(times.cron) })
  } catch {
    return undefined
  }
}
