/**
 * Thrown redirect: the response of a guarded handler that has ended by throwing one.
 *
 * @module
 */

import { type WorkInTransaction, workInTransaction } from '../../../domain/transaction/current-work.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { responseOfThrown } from '../../../shared/thrown-success.ts'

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
  if (work === undefined) return response
  refuseAfterRollback(work)
  // A parallel transaction of the handler may still roll back.
  const { beforeEnd } = work
  if (beforeEnd !== undefined) work.beforeEnd = () => beforeEnd().then(() => refuseAfterRollback(work))
  return response
}

function refuseAfterRollback({ hasUndoneWrites }: WorkInTransaction): void {
  if (hasUndoneWrites !== true) return
  // It has no `cause`, because Next.js would find the redirect there and follow it.
  const cause = 'The handler threw a redirect after a rollback of its own writes, so the redirect was not sent'
  const cure =
    'If the rollback is intended, return a Response that redirects. Otherwise call redirect() after the transaction'
  throw inOwnWords(new TypeError(`${cause}. ${cure}`))
}
