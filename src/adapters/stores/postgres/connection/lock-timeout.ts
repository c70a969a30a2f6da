/**
 * Lock timeout: a statement gives up by itself if another transaction has locked its rows.
 *
 * Without it the caller would time out, and the statement would still take effect once the lock is free. An operator's
 * act that was reported as failed would then happen later.
 *
 * @module
 */

import { isOnceError } from '../../../../shared/errors.ts'
import { sqlState } from './classify.ts'

/** `busy`: a lock was not had in time, and nothing was changed. */
export async function unlessBusy<T>(act: Promise<T>): Promise<T | 'busy'> {
  try {
    return await act
  } catch (error) {
    if (sqlState(isOnceError(error) ? error.cause : error) === '55P03') return 'busy'
    throw error
  }
}
