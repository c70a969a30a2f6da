/**
 * Thrown redirect: the response of a guarded handler that has ended by throwing one.
 *
 * @module
 */

import { workInTransaction } from '../../../domain/transaction/current-work.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { responseOfThrown } from '../../../shared/thrown-success.ts'

/** A function such as `db.transaction` of Drizzle or `$transaction` of Prisma. Bundlers keep the names of methods. */
const IN_TRANSACTION = /^ +at (?:async )?[\w$.#<>]*transaction\w* \(/im

/** @throws `thrown`, unless it is a success; or a TypeError if that success would be false. */
export function responseInstead(thrown: unknown): Response {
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
  const isAfterFailure = work.undoneBy !== undefined && work.undoneBy !== thrown
  if (isAfterFailure && !IN_TRANSACTION.test(String(Object(thrown).stack))) return response
  // It has no `cause`, because Next.js would find the redirect there and follow it.
  const cause = 'The handler threw a redirect after a rollback of its own writes, so the redirect was not sent'
  const cure = 'Call redirect() after the transaction. If the rollback is intended, return a Response that redirects'
  throw inOwnWords(new TypeError(`${cause}. ${cure}`))
}
