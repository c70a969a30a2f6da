/**
 * Used after the end: the error for a handle or an outbox whose transaction has ended. The usual cause is a forgotten `await`.
 *
 * @module
 */

import { OnceError } from './errors.ts'

export function usedLate(what: 'tx was used' | 'outbox.add was called', cause?: unknown): OnceError {
  const hint = 'Await it before the handler returns or sends its response.'
  return new OnceError('NOT_A_TRANSACTION', `${what} after its transaction had ended`, { cause, hint })
}
