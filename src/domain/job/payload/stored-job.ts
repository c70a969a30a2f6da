/**
 * Stored job: the key and the payload in the row of a job.
 *
 * @module
 */

import { OnceError } from '../../../shared/errors.ts'
import { parseExactly } from '../../../shared/exact-json.ts'

export interface StoredPayload {
  readonly payload: unknown
  /** In the form of ./schema-output-encoding.ts, if the job was started with a schema. */
  readonly output?: unknown
}

/** Reads a job's stored payload. It includes the key, which the handler needs and the row has only as a hash. */
export function jobOf(payload: string | null): StoredPayload & { readonly key: string } {
  const stored = parseExactly(payload ?? 'null') as Readonly<Record<string, unknown>> | null
  const key = stored?.['key'] ?? stored?.['exactKey']
  if (typeof key !== 'string') throw new OnceError('RESULT_UNAVAILABLE', 'The stored job cannot be read')
  return { key, payload: stored?.['payload'], output: stored?.['output'] }
}
