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
import { listedIn, nextQueued, setBack } from '../listed-ticks.ts'
import type { TickRules } from '../options.ts'
import { type Position, positionOf, readable } from '../position.ts'
import type { Times } from '../timing-options.ts'

/** The instants are in ISO 8601. */
interface FormerTimes {
  readonly times: Times
  readonly until: string
  /** The following times count from here, because the schedule was ended in between. Default: `until`. */
  readonly resumed?: string | undefined
}

export interface StoredPosition extends Position, TickRules {
  readonly times: Times
  /** The times before the changes that no worker has caught up with, oldest first. */
  readonly former?: readonly FormerTimes[] | undefined
  /** The version of the kind that has stored the payload. Default 1. */
  readonly version?: number | undefined
  /** After `kind.unschedule`, `times` make no tick. The row stays for its former times and its listed ticks. */
  readonly isEnded?: true | undefined
  /** `passTick` has moved it into the future, so the clock was not set back. */
  readonly isPassed?: true | undefined
  /** The ticks in a row at which the job of the tick before had not begun. */
  readonly behind?: number | undefined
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

export function nextTick({ at, times, former, isEnded }: StoredPosition): Tick | undefined {
  for (const one of former ?? []) {
    const [tick] = parsedOnce(one.times)?.between(at, new Date(one.until), 1) ?? []
    if (tick !== undefined) return tick
    at = new Date(one.resumed ?? one.until)
  }
  return isEnded ? undefined : parsedOnce(times)?.next(at)
}

/** The position after `kind.schedule`. */
export function withRules(
  stored: StoredPosition | undefined,
  rules: TickRules & Pick<StoredPosition, 'version'>,
  now: Date,
): StoredPosition {
  const keepsTimes = stored === undefined || (!stored.isEnded && hasSame(stored.times, rules.times))
  const before = keepsTimes ? stored : timesEndedAt(stored, now)
  return { at: now, ...before, ...rules, failure: undefined, isEnded: undefined }
}

/** The position after `kind.unschedule`. */
export function ended(stored: StoredPosition, now: Date): StoredPosition {
  return { ...timesEndedAt(stored, now), isEnded: true }
}

/** Its row can be removed. */
export function isFinished(position: StoredPosition): boolean {
  return position.isEnded === true && !position.former?.length && listedIn(position).length === 0
}

/** Keeps the ticks that are due, and lets the following times count from `now`. */
function timesEndedAt(stored: StoredPosition, now: Date): StoredPosition {
  const { at, times, former = [], isEnded } = stored
  if (at >= now) return stored
  const next = nextTick(stored)
  if (next === undefined || next.at > now) return { ...stored, at: now, former: undefined }
  const [last, instant] = [former.at(-1), now.toISOString()]
  if (isEnded && last !== undefined) return { ...stored, former: former.with(-1, { ...last, resumed: instant }) }
  return { ...stored, former: [...former, { times, until: instant }] }
}

/** The same object, unless it was stored while the clock of the database was ahead. */
export function byClock(stored: StoredPosition, now: Date): StoredPosition {
  const { at, former = [], isPassed } = stored
  const isAhead = (instant: Date | string) => new Date(instant).getTime() - now.getTime() > LATE_MS
  if (isPassed) return stored
  if (isAhead(at)) return { ...stored, ...setBack(stored, now), times: stored.times, former: undefined }
  const index = former.findIndex(({ until, resumed }) => isAhead(resumed ?? until))
  const cut = former[index]
  if (cut === undefined) return stored
  const instant = now.toISOString()
  const last = { ...cut, until: cut.until < instant ? cut.until : instant, resumed: instant }
  return { ...stored, former: [...former.slice(0, index), last] }
}

/** One position for two rows of the same schedule. `later` was set last, so its rules count from its own position on. */
export function merged(earlier: StoredPosition, later: StoredPosition): StoredPosition {
  const before = timesEndedAt(earlier, later.at)
  // Only a tick that `later` has started must not come again. A later `at` may just be the time of its creation.
  const at = new Date(Math.max(before.at.getTime(), later.started === undefined ? 0 : Date.parse(later.started)))
  const former = [...(before.former ?? []), ...(later.former ?? [])].filter(({ until }) => new Date(until) > at)
  const both = (list: 'missed' | 'queued') => [...(earlier[list] ?? []), ...(later[list] ?? [])]
  return { ...later, at, former, missed: both('missed'), queued: both('queued') }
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
  const [first] = stored.isEnded && until === undefined ? [] : schedule.between(stored.at, now, 1)
  const policy = policyOf(stored, now.getTime() - (first ?? { at: now }).at.getTime())
  const position = { ...stored, failure: undefined }
  if (first === undefined && until === undefined) {
    const { ticks = [], rest = position } = nextQueued(position) ?? {}
    return { ticks, missed: undefined, position: { ...position, queued: rest.queued }, times, policy, isQueued: true }
  }
  const passed = passDueTicks({ schedule, times }, position, now, policy, waitedMs)
  const isOver = former !== undefined && passed.ticks.length < TICKS_MAX
  const following = isOver && { at: new Date(former.resumed ?? former.until), former: later }
  const moved = { ...position, ...passed.position, times: stored.times, ...following }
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
