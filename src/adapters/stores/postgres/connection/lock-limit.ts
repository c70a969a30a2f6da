/**
 * Lock limit: a statement gives up by itself if another transaction has locked its rows.
 *
 * Without it the caller would time out, and the statement would still take effect once the lock is free. An operator's
 * act that was reported as failed would then happen later.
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
