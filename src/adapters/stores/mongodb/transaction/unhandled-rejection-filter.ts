/**
 * Unawaited calls: an error that only the guarded transaction causes ends its request, and must not end the process too. Hooks of
 * Mongoose often start calls without `await`, so their conflicts also go to the filter of late writes.
 *
 * @module
 */

import { workInTransaction } from '../../../../domain/transaction/current-work.ts'
import { filter, filtered } from '../../../../domain/transaction/late-writes.ts'
import { isOnceError } from '../../../../shared/errors.ts'
import { isError } from '../../../../shared/unknown-values.ts'
import { classify, hasLabel, nameOf } from '../connection/classify.ts'

/** The driver's errors for a call after the end of the transaction. */
const SESSION_ENDED =
  /^Mongo\w+: (Cannot use a session that has ended|Use of expired sessions|Unable to acquire server session)/
const OWN_CODES: readonly unknown[] = ['NOT_A_TRANSACTION', 'STORE_UNAVAILABLE', 'TOO_BUSY']

/** All calls of `joinMongoose` share the wrapper of `process.emit`, so a call with `filterRejections: false` turns it off for the process. */
export function allowFilter(isAllowed: boolean): void {
  filter.isOn = isAllowed && filter.isOn !== false
}

/**
 * Returns the error to throw for a call in a guarded transaction.
 *
 * @param name - Of the call, for the warning: `orders.updateOne`.
 */
export function tagIfTransactionError(thrown: unknown, name: string): unknown {
  const work = workInTransaction()
  if (filter.isOn !== true || work === undefined || !isTransactionError(thrown)) return thrown
  // One conflict fails all calls that wait, and the warning must name the right one.
  const error = filter.calls.has(thrown) ? copyOf(thrown) : thrown
  return filtered(error, work, name, isOnceError(error) ? undefined : nameOf(error))
}

/** A call outside a transaction meets none of these. */
function isTransactionError(error: unknown): error is Error {
  if (!isError(error)) return false
  // A bulk write keeps only the members of our error.
  if (OWN_CODES.includes(Reflect.get(error, 'code')) || SESSION_ENDED.test(String(error))) return true
  return ['conflict', 'aborted'].includes(classify(error)) || hasLabel(error, 'TransientTransactionError')
}

function copyOf(error: Error): Error {
  const members = { ...Object.getOwnPropertyDescriptors(error), stack: { value: error.stack, writable: true } }
  return Object.create(Reflect.getPrototypeOf(error), members) as Error
}
