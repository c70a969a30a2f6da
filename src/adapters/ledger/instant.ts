/**
 * Instants as callers give them.
 *
 * @module
 */

import { shown } from '../../shared/options.ts'
import { type DateLike, epochMsOf } from '../../shared/time-values.ts'

/** A Date, a `Temporal.Instant`, or ISO 8601 text with a time zone and at most microseconds: `2026-11-30T14:02:00.123456Z`. */
export type Instant = DateLike | string

/** The server has no year 0, and no zone that is 16 hours from UTC. */
const ISO = /^(?!0000)(\d{4}-\d{2}-\d{2})T\d{2}:\d{2}(?::\d{2}(?:\.\d{1,6})?)?(?:Z|[+-](?:0\d|1[0-5]):\d{2})$/

/** Text that the server reads as this instant with any time zone and date style. */
export function instantText(where: string, instant: Instant): string {
  const text = new Date(epochMsOf(instant)).toJSON() ?? instant
  if (typeof text === 'string' && isInstant(text)) return text
  throw new TypeError(
    `${where} takes a Date, or an ISO 8601 instant with its zone, of the years 1 to 9999, got ${shown(instant)}`,
  )
}

function isInstant(text: string): boolean {
  const day = ISO.exec(text)?.[1]
  if (day === undefined || Number.isNaN(Date.parse(text))) return false
  // JavaScript takes February 30th for March 2nd.
  return new Date(`${day}T00:00Z`).toISOString().startsWith(day)
}
