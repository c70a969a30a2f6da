/**
 * Permanent errors: separates the errors that a retry cannot solve from those that only need a retry.
 *
 * @module
 */

import { EffectRefused } from '../../../domain/effect/refused-error.ts'
import { isFailover } from '../../../shared/error-subtype.ts'
import { type ErrorCode, isOnceError, OnceError } from '../../../shared/errors.ts'

/** The reason why a job must not be tried again. */
export type Poison = OnceError

/** These errors need a person, or are permanent. */
const POISON: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'OPERATION_PARKED',
  'STEP_CHANGED',
  'IDEMPOTENCY_KEY_REUSED',
  'IDEMPOTENCY_KEY_MISSING',
  'IDEMPOTENCY_KEY_INVALID',
  'NOT_APPLIED',
  'RESULT_UNAVAILABLE',
  'ERASED',
  'KEY_EXPIRED',
])

/** These errors are not the job's fault. It is retried without using up an attempt, if the runner allows that. */
const AGAIN: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'OPERATION_IN_PROGRESS',
  'LEASE_LOST',
  'STORE_UNAVAILABLE',
  'COMMIT_UNRESOLVED',
  'SECRET_MISSING',
])

/** `once.run` throws a refusal only after it has parked the operation. */
export function poisonOf(error: unknown, mode: 'atomic' | 'run'): Poison | undefined {
  if (mode === 'run' && error instanceof EffectRefused)
    return new OnceError('OPERATION_PARKED', `The operation is parked, because ${error.message}`, { cause: error })
  return isOnceError(error) && POISON.has(error.code) ? error : undefined
}

/** @param entered - Whether the handler has begun: before that, TOO_BUSY is a limit of this process, not of the job. */
export function comesAgain(error: unknown, entered: boolean): error is OnceError {
  return isOnceError(error) && (AGAIN.has(error.code) || isFailover(error) || (error.code === 'TOO_BUSY' && !entered))
}
