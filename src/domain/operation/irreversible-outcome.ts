/**
 * Irreversible outcome: the result of work that cannot be rolled back, which may be too large to store.
 *
 * @module
 */

import { NO_RESULT } from '../../contracts/store/job/step-formats.ts'
import { isOnceError } from '../../shared/errors.ts'
import { type EncodedOutcome, encodeOutcome, OUTCOME_VERSION } from './outcome.ts'

/** Largest result that is still returned to the first caller if it cannot be stored, UTF-8 bytes. */
const TOLD_BYTES_MAX = 67_108_864

/** The result of something that cannot be undone any more. */
export interface IrreversibleOutcome {
  readonly stored: EncodedOutcome
  /** For the first caller: complete, even if it is too large to be stored. */
  readonly told: EncodedOutcome
}

/**
 * Encodes the result of work that is already done, outside the database or in committed steps. It is too late to refuse it
 * for its size: one above `bytesMax` is returned once and not stored.
 *
 * @throws {OnceError} OUTCOME_NOT_REPRESENTABLE.
 */
export function encodeDone(value: unknown, bytesMax: number): IrreversibleOutcome {
  const kept = encodeWithin(value, bytesMax)
  if (kept !== undefined) return { stored: kept, told: kept }
  const stored = { outcome: null, outcomeVersion: NO_RESULT }
  return { stored, told: encodeWithin(value, TOLD_BYTES_MAX) ?? stored }
}

function encodeWithin(value: unknown, bytesMax: number): EncodedOutcome | undefined {
  try {
    return { outcome: encodeOutcome(value, bytesMax), outcomeVersion: OUTCOME_VERSION }
  } catch (error) {
    if (isOnceError(error, 'OUTCOME_TOO_LARGE')) return undefined
    throw error
  }
}
