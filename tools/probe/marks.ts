/**
 * Marks: whether an interrupted operation may still finish after the probe has stopped waiting.
 *
 * Answers cannot tell a long lease from a key that is blocked for ever, or a late worker from none. The rows that the
 * operation has left can: a mark without a time cannot expire, and a job that is tried again records its attempts or lease.
 *
 * @module
 */

import { membersOf, named } from './body.ts'
import { isBusy } from './patience.ts'
import type { Attempt } from './send.ts'

/** A timestamp, or the seconds or a finer unit since 1970. */
const TIME = /\d{4}-\d\d-\d\d[T ]\d\d:|\b[12]\d{9}(\d{3})*\b/
const OF_A_JOB =
  /(^|_)(attempts?|retry|retries|tries|leased?|locked|claimed|until|vt|(run|visible|available)_(at|after))(_|$)/

/** `rows` are JSON. `unresolved` is the answer at which the client gave up; without one, the effect is missing. */
export function mayFinishLater(rows: readonly string[], unresolved: Attempt | undefined): boolean {
  if (unresolved === undefined)
    return rows.some((row) => membersOf(row, 'json').some((column) => column.value !== null && named(column, OF_A_JOB)))
  const hasTime = rows.some((row) => TIME.test(row))
  // Without any row, the mark is in another store, such as Redis.
  return isBusy(unresolved) ? hasTime || rows.length === 0 : hasTime && unresolved.status === 'timeout'
}
