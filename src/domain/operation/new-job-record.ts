/**
 * New job record: a leased operation as its caller names it, and its first stored form.
 *
 * @module
 */

import type { NewJob } from '../../contracts/store/job/job-store.ts'
import type { Attempt } from '../../contracts/store/operation/operation-store.ts'
import { storedFingerprint } from '../../fingerprint/stored.ts'
import { storedTrace } from '../../shared/events/stored-trace.ts'
import type { Engine } from './engine.ts'

export interface RequestedJob {
  readonly attempt: Attempt
  readonly key: string
  /** null = a closure. */
  readonly kind: string | null
  /** JSON text with the key, and with the payload that a worker passes to the kind's handler. */
  readonly payload: string | null
  /** Stored in place of the digests of the payload's members. */
  readonly digests?: Uint8Array | undefined
  /** Of a job's kind. A caller keeps its own in `payload`. */
  readonly retentionMs?: number | undefined
  /** As in `NewJob`. */
  readonly hasLine?: true | undefined
  readonly compensatesEarly?: true | undefined
  /** Default: the active trace context. */
  readonly trace?: string | undefined
}

/** The stored form of an operation that is claimed or enqueued for the first time. */
export function newJob<Tx>(engine: Engine<Tx>, requested: RequestedJob, version: number): NewJob {
  const {
    attempt,
    kind,
    payload,
    digests,
    retentionMs,
    hasLine,
    compensatesEarly,
    trace = storedTrace(engine.reporter.events),
  } = requested
  const { id, scope, token } = attempt
  const asked = digests ? { ...attempt.fingerprint, members: undefined } : attempt.fingerprint
  const stored = storedFingerprint(asked, engine.secrets)
  const fingerprint = digests ? { ...stored, memberDigests: digests } : stored
  const options = { ...(hasLine && { hasLine }), ...(compensatesEarly && { compensatesEarly }) }
  const job = { id, scope, token, fingerprint, kind, version, payload, retentionMs, ...options }
  return trace === undefined ? job : { ...job, trace }
}
