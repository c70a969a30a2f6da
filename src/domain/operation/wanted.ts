/**
 * Wanted: a leased operation as its caller names it, and its first stored form.
 *
 * @module
 */

import type { NewJob } from '../../contracts/store/job.ts'
import type { Attempt } from '../../contracts/store/operation.ts'
import { storedFingerprint } from '../../fingerprint/stored.ts'
import type { Engine } from './engine.ts'

export interface Wanted {
  readonly attempt: Attempt
  readonly key: string
  /** null = a closure. */
  readonly kind: string | null
  /** JSON text with the key, and with the payload that a worker passes to the kind's handler. */
  readonly payload: string | null
}

/** The stored form of an operation that is claimed or enqueued for the first time. */
export function newJob<Tx>(engine: Engine<Tx>, { attempt, kind, payload }: Wanted, version: number): NewJob {
  const { id, scope, token, fingerprint } = attempt
  return { id, scope, token, fingerprint: storedFingerprint(fingerprint, engine.secrets), kind, version, payload }
}
