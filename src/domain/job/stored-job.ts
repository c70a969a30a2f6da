/**
 * Stored job: the key and the payload in the row of a job.
 *
 * @module
 */

import { OnceError } from '../../shared/errors.ts'

/** Reads a job's stored payload. It includes the key, which the handler needs and the row has only as a hash. */
export function jobOf(payload: string | null): { readonly key: string; readonly payload: unknown } {
  const stored: unknown = payload === null ? null : JSON.parse(payload)
  if (typeof stored !== 'object' || stored === null || !('key' in stored) || typeof stored.key !== 'string') {
    throw new OnceError('RESULT_UNAVAILABLE', 'The stored job cannot be read')
  }
  return { key: stored.key, payload: 'payload' in stored ? stored.payload : undefined }
}
