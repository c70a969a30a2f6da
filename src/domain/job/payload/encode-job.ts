/**
 * Encode job: writes the text that ./stored-job.ts reads. It is a file of its own, because the core loads no reader.
 *
 * @module
 */

import { losesDigits } from '../../../shared/exact-json.ts'
import { encodeOutcome, JOB_PAYLOAD } from '../../operation/outcome.ts'

/** A job with an integer that a number would round has `exactKey` in place of `key`. */
export function encodeJob(key: string, payload: unknown, bytesMax: number, output?: unknown): string {
  const job = output === undefined ? { key, payload } : { key, payload, output }
  const text = encodeOutcome(job, bytesMax, { ...JOB_PAYLOAD, takesLong: true }) as string
  return losesDigits(text) ? text.replace('key', 'exactKey') : text
}
