/**
 * Unstorable result: the value of a memo or of a job is too large, or is not JSON. Another attempt would only pay for it again.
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

/** Its error names the option that has set `bytesMax`. @throws {OnceError} OUTCOME_NOT_REPRESENTABLE, OUTCOME_TOO_LARGE. */
export function encodeResult(value: unknown, bytesMax: number, outcomeBytesMax: number): string | null {
  return encodeOutcome(value, bytesMax, bytesMax > outcomeBytesMax ? OF_JOB : undefined)
}

/** As `encodeResult`, but its error parks the job of a worker. */
export function encodeOrPark(value: unknown, bytesMax: number, outcomeBytesMax: number): string | null {
  try {
    return encodeResult(value, bytesMax, outcomeBytesMax)
  } catch (error) {
    if (isOnceError(error)) thrown.add(error)
    throw error
  }
}

export function isUnstorableResult(error: unknown): boolean {
  return thrown.has(error as object)
}
