/**
 * Refused write: a write through the store's own pool or client that would pass by the transaction of the work around it.
 *
 * The pool does not join by itself, because a write that was meant to stay, such as a count of wrong PINs, would then be rolled
 * back unnoticed.
 *
 * @module
 */

import { OnceError } from '../../shared/errors.ts'
import { type WorkInTransaction, workInTransaction } from './current-work.ts'
import { filtered, OUTSIDE_HINT } from './late-writes.ts'

/** The work around the caller, unless it has ended. For a route's handler, the response is that end. */
export function runningWork(): WorkInTransaction | undefined {
  const work = workInTransaction()
  return work?.open === true && work.hasAnswered !== true ? work : undefined
}

export function noteAnswer(work: object | undefined): void {
  if (work !== undefined) (work as WorkInTransaction).hasAnswered = true
}

/** The work cannot commit afterwards, because the application may catch the error and go on without the write. */
export function refusedWrite(work: WorkInTransaction, write: string | undefined, way: string, cure: string): OnceError {
  const message = `A write${write === undefined ? '' : ` (${write})`} through ${way} was refused: it would commit apart from the guarded transaction, and a retry would repeat it`
  const hint = `Write through tx, or ${cure}. ${OUTSIDE_HINT}`
  work.origin?.reporter.report('pool-beside-transaction', `${message}. ${hint.slice(0, -1)}`, write)
  const error = new OnceError('NOT_A_TRANSACTION', message, { hint })
  work.refusedWrite ??= error
  return filtered(error, work, write ?? 'a query')
}
