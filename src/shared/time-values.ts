/**
 * Time values: durations and instants as users give them. They are read by their members, so neither the runtime nor the user's compiler
 * needs `Temporal`.
 *
 * @module
 */

import { inOwnWords } from './error-name.ts'
import { DAY_MS } from './time-units.ts'

/** A length of time, such as `{ days: 30 }` or a `Temporal.Duration`. A day has 24 hours. Months and years are refused, because they vary. */
export interface Duration {
  readonly weeks?: number | undefined
  readonly days?: number | undefined
  readonly hours?: number | undefined
  readonly minutes?: number | undefined
  readonly seconds?: number | undefined
  readonly milliseconds?: number | undefined
}

/** A `Date`, a `Temporal.Instant` or a `Temporal.ZonedDateTime`. */
export type DateLike = Date | { readonly epochMilliseconds: number }

const UNIT_MS: Readonly<Record<string, number>> = {
  weeks: 7 * DAY_MS,
  days: DAY_MS,
  hours: 3_600_000,
  minutes: 60_000,
  seconds: 1_000,
  milliseconds: 1,
  microseconds: 1e-3,
  nanoseconds: 1e-6,
}

const VARYING: readonly string[] = ['years', 'months']

/**
 * Whole milliseconds for a duration. Any other value is returned for the caller's own check.
 *
 * @throws {TypeError} The object has no unit, or one that is unknown or varies.
 */
export function millisecondsOf<Other>(
  where: string,
  given: Duration | Other,
): number | Exclude<Other, Duration & object> {
  if (typeof given !== 'object' || given === null) return given as never
  const members = given as Readonly<Record<string, unknown>>
  const units = Object.entries(UNIT_MS).filter(([unit]) => members[unit] !== undefined)
  // A `Temporal.Duration` has its months and years on its prototype, and date-fns gives zeros for them.
  const isSet = (name: string) => members[name] !== undefined && !(members[name] === 0 && VARYING.includes(name))
  const other = [...VARYING, ...Object.keys(members)].find((name) => !Object.hasOwn(UNIT_MS, name) && isSet(name))
  if (units.length === 0 || other !== undefined || units.some(([unit]) => !Number.isFinite(members[unit]))) {
    const rule = 'a duration has numbers of weeks, days, hours, minutes, seconds or milliseconds, as in { days: 30 }'
    const why = VARYING.includes(other ?? '') ? `, but no ${other}, whose length varies` : ''
    throw inOwnWords(new TypeError(`${where}: ${rule}${why}`))
  }
  return Math.round(units.reduce((sum, [unit, ms]) => sum + Number(members[unit]) * ms, 0))
}

/** Milliseconds since 1970. NaN for an invalid date, and for any other value. */
export function epochMsOf(given: unknown): number {
  const date = Object(given) as { readonly getTime?: () => number; readonly epochMilliseconds?: unknown }
  const ms = typeof date.getTime === 'function' ? date.getTime() : date.epochMilliseconds
  return typeof ms === 'number' ? ms : Number.NaN
}
