/**
 * The position of a stored schedule, and how it moves. Pure.
 *
 * @module
 */

import type { ScheduleRow, ScheduleState } from '../../../contracts/store/schedule-rows.ts'
import { randomUUID } from '../../../shared/crypto.ts'
import { isDeepEqual } from '../../../shared/deep-equal.ts'
import { DAY_MS } from '../../../shared/time-units.ts'
import { type CatchUpPolicy, LATE_MS, TICKS_MAX } from '../catch-up.ts'
import type { Schedule, Tick } from '../cron-ticks.ts'
import { type PassedTicks, passDueTicks } from '../due-ticks.ts'
import { listedIn, nextQueued } from '../listed-ticks.ts'
import type { TickRules } from '../options.ts'
import { type Position, positionOf, readable } from '../position.ts'
import type { Times } from '../timing-options.ts'

export interface StoredPosition extends Position, TickRules {
  readonly times: Times
  /** The times before the changes that no worker has caught up with, oldest first. Each counts up to its `until`, in ISO 8601. */
  readonly former?: readonly { readonly times: Times; readonly until: string }[] | undefined
  /** The name of the error, while the schedule cannot start its job. */
  readonly failure?: string | undefined
}

export interface Step extends PassedTicks {
  readonly position: StoredPosition
  readonly times: Times
  readonly policy: CatchUpPolicy
  /** An operator has queued the ticks, so they take no part in `overlap`. */
  readonly isQueued: boolean
}

/** Thousands of customers may have the same times. */
const parsed = new Map<string, Schedule | undefined>()
const PARSED_MAX = 1_000

/** A damaged position counts as one with unreadable times, so that it is listed and stops no other schedule. */
export function storedPositionOf(row: Pick<ScheduleRow, 'position'>): StoredPosition {
  try {
    const stored = positionOf(row)
    if (stored?.times !== undefined && stored.at.getTime() >= 0) return stored as StoredPosition
  } catch {}
  return { at: new Date(0), times: {} }
}

/** The members of the row with this position. */
export function stateOf(id: string, position: StoredPosition, nowMs: number): ScheduleState {
  const isDueNow = Boolean(position.former?.length) || nextQueued(position) !== undefined
  const dueAtMs = isDueNow ? nowMs : (nextTick(position)?.at.getTime() ?? nowMs + DAY_MS)
  const isListed = position.failure !== undefined || listedIn(position).length > 0
  return { id, token: randomUUID(), position: JSON.stringify(position), dueAtMs, isListed }
}

export function nextTick({ at, times, former }: StoredPosition): Tick | undefined {
  for (const one of former ?? []) {
    const [tick] = parsedOnce(one.times)?.between(at, new Date(one.until), 1) ?? []
    if (tick !== undefined) return tick
    at = new Date(one.until)
  }
  return parsedOnce(times)?.next(at)
}

/** The position after `kind.schedule`. */
export function withRules(stored: StoredPosition | undefined, rules: TickRules, now: Date): StoredPosition {
  const position = { at: now, ...stored, ...rules, failure: undefined }
  if (stored === undefined || stored.at >= now || hasSame(stored.times, rules.times)) return position
  const { at, times, former = [] } = stored
  if (former.length === 0 && !parsedOnce(times)?.between(at, now, 1).length) return { ...position, at: now }
  return { ...position, former: [...former, { times, until: now.toISOString() }] }
}

export function hasRules({ times, catchUp, overlap, catchUpMaxMs }: StoredPosition, rules: TickRules): boolean {
  return hasSame({ times, catchUp, overlap, catchUpMaxMs }, rules)
}

/**
 * The ticks of one transaction.
 *
 * @throws {TypeError} This process cannot read the times.
 */
export function nextStep(stored: StoredPosition, now: Date, waitedMs: number): Step {
  const [former, ...later] = stored.former ?? []
  const times = former?.times ?? stored.times
  const whole = parsedOnce(times)
  if (whole === undefined) throw new TypeError('this process does not know the time zone or the cron expression')
  const until = former && new Date(former.until)
  const schedule = until === undefined ? whole : endingAt(whole, until)
  const [first] = schedule.between(stored.at, now, 1)
  const policy = policyOf(stored, now.getTime() - (first ?? { at: now }).at.getTime())
  const position = { ...stored, failure: undefined }
  if (first === undefined && until === undefined) {
    const { ticks = [], rest = position } = nextQueued(position) ?? {}
    return { ticks, missed: undefined, position: { ...position, queued: rest.queued }, times, policy, isQueued: true }
  }
  const passed = passDueTicks({ schedule, times }, position, now, policy, waitedMs)
  const isOver = until !== undefined && passed.ticks.length < TICKS_MAX
  const moved = { ...position, ...passed.position, times: stored.times, ...(isOver && { at: until, former: later }) }
  return { ...passed, position: moved, times, policy, isQueued: false }
}

/** A worker may need some seconds to hear of a new schedule, or to start thousands of ticks. The default takes that for no outage. */
function policyOf({ catchUp, overlap = 'beside', catchUpMaxMs }: TickRules, lateMs: number): CatchUpPolicy {
  if (catchUp !== undefined) return { catchUp, catchUpMaxMs, isStated: true }
  if (lateMs >= LATE_MS) return { catchUp: 'last', catchUpMaxMs, listsMissed: true }
  return { catchUp: overlap === 'beside' ? 'all' : 'last', catchUpMaxMs, isStated: true }
}

function endingAt(schedule: Schedule, end: Date): Schedule {
  return { ...schedule, between: (after, until, limit) => schedule.between(after, until < end ? until : end, limit) }
}

export function parsedOnce(times: Times): Schedule | undefined {
  if (parsed.size >= PARSED_MAX) parsed.clear()
  const text = JSON.stringify(times)
  if (!parsed.has(text)) parsed.set(text, readable(times))
  return parsed.get(text)
}

/** As stored, so that a member which is undefined equals a missing one. */
function hasSame(one: object, other: object): boolean {
  return isDeepEqual(JSON.parse(JSON.stringify(one)), JSON.parse(JSON.stringify(other)))
}
