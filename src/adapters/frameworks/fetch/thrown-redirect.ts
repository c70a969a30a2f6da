/**
 * Thrown redirect: the response of a guarded handler that has ended by throwing one.
 *
 * @module
 */

import { workInTransaction } from '../../../domain/transaction/current-work.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { redirectAfterRollback, responseOfThrown } from '../../../shared/thrown-success.ts'

/** A function such as `db.transaction` of Drizzle or `$transaction` of Prisma. Bundlers keep the names of methods. */
const IN_TRANSACTION = /^ +at (?:async )?[\w$.#<>]*transaction\w* \(/im

/** @throws `thrown`, unless it is a success; or a TypeError if that success would be false. */
export function responseInstead(thrown: unknown, route: string): Response {
  const response = responseOfThrown(thrown)
  if (response === undefined) throw thrown
  // TanStack Router works out the address of `redirect({ to })` later, so a retry could not get it.
  if ('options' in response && !response.headers.has('location'))
    throw inOwnWords(
      new TypeError('The handler was rolled back, because its redirect has no address. Use redirect({ href })'),
    )
  const work = workInTransaction()
  if (work?.hasUndoneWrites !== true) return response
  // A handler may also catch the error of its transaction, and then redirect to a page that says so.
  if (work.undoneBy === thrown || IN_TRANSACTION.test(String(Object(thrown).stack))) throw redirectAfterRollback()
  if (work.undoneBy === undefined) {
    const cause = `${route} threw a redirect after it had rolled back a transaction of its own, whose writes are lost`
    work.origin?.reporter.report(
      'redirect-thrown',
      `${cause}. Call redirect() after the transaction. If the rollback is intended, return the redirect`,
      route,
    )
  }
  return response
}
