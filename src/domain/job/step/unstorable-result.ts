/**
 * Unstorable memo: the value of an `op.memo` is too large, or is not JSON. Another attempt would only pay for it again.
 *
 * @module
 */

import { isOnceError } from '../../../shared/errors.ts'
import { encodeOutcome, type Subject } from '../../operation/outcome.ts'

const OF_JOB: Subject = {
  name: 'The result',
  limit: 'jobPayloadBytesMax',
  hint: 'Return a reference to the data, or raise `jobPayloadBytesMax` of createOnce().',
}

const thrown = /* @__PURE__ */ new WeakSet<object>()

/** @throws {OnceError} OUTCOME_NOT_REPRESENTABLE, OUTCOME_TOO_LARGE. */
export function encodeMemo(value: unknown, bytesMax: number, outcomeBytesMax: number): string | null {
  try {
    return encodeOutcome(value, bytesMax, bytesMax > outcomeBytesMax ? OF_JOB : undefined)
  } catch (error) {
    if (isOnceError(error)) thrown.add(error)
    throw error
  }
}

export function isUnstorableMemo(error: unknown): boolean {
  return thrown.has(error as object)
}
