/**
 * Refusals: errors in place of the server's, which do not say that this library has started the transaction, or how to leave it.
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'
import { classify, codeOf, failureOf, nameOf } from '../connection/classify.ts'

const NOT_SUPPORTED_IN_TRANSACTION = 263

/** @param failure - The first error of the transaction. */
export function refusalFor(cause: unknown, name: string, failure: unknown): OnceError | undefined {
  if (codeOf(cause) === NOT_SUPPORTED_IN_TRANSACTION) {
    return new OnceError('NOT_A_TRANSACTION', `MongoDB does not allow this call (${name}) in the guarded transaction`, {
      cause,
      hint: 'Use outside() for writes to capped and time-series collections, $unionWith, $merge, $out and explain.',
    })
  }
  if (classify(cause) !== 'aborted' || failure === undefined || failureOf(failure) !== 'other') return undefined
  const message = `A call (${name}) came after one that failed with ${nameOf(failure)}, so MongoDB had rolled everything back`
  const hint = 'Avoid that error: read first, or use an upsert. Use outside() for a call that must follow it.'
  return new OnceError('NOT_A_TRANSACTION', message, { cause: failure, hint })
}
