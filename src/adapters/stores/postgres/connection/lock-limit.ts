/**
 * Lock limit: a statement that gives up by itself when somebody else holds what it changes.
 *
 * Without it a caller is told after its own time-out that the database did not answer, and the statement takes effect
 * when the lock is free: what a person was told as not done would be done later.
 *
 * @module
 */

import { isOnceError } from '../../../../shared/errors.ts'
import { sqlState } from './classify.ts'

/**
 * A condition that always holds and ends the statement (55P03) once it has waited for a lock for two seconds. The server
 * evaluates it before the first row: it depends on none.
 */
export const LOCKS_LIMITED = `(select pg_catalog.set_config('lock_timeout', '2s', true)) is not null`

/** `busy`: a lock was not had in time, and nothing was changed. */
export async function unlessBusy<T>(act: Promise<T>): Promise<T | 'busy'> {
  try {
    return await act
  } catch (error) {
    if (sqlState(isOnceError(error) ? error.cause : error) === '55P03') return 'busy'
    throw error
  }
}
