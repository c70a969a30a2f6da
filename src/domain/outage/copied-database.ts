/**
 * Copied database: the one warning of all parts that wait for `adopt` or `reset-copy`.
 *
 * @module
 */

import { isOnceError } from '../../shared/errors.ts'
import type { Reporter } from '../../shared/reporter.ts'

/** Call it before blaming the database for `error`. Returns true if it has reported the error. */
export function blamesCopy(reporter: Reporter, error: unknown): boolean {
  if (!isOnceError(error, 'WRONG_ENVIRONMENT')) return false
  reporter.failed('database-copied', `Jobs, schedules and messages wait: ${error.message}`, '', { error })
  return true
}
