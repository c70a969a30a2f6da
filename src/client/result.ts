/**
 * The four results of a call.
 *
 * @module
 */

import type { Problem } from './problem.ts'

/** Why a retry cannot find out the outcome. */
export type UnknownReason =
  /** An effect outside the service's database may or may not have happened. */
  | 'outcome-unknown'
  /** It was done, but the answer is no longer there or could not be kept. Read the data that it created. */
  | 'result-unavailable'
  /** It failed too often and waits for a person. */
  | 'parked'
  /** The service no longer knows keys of this age. */
  | 'key-expired'
  /** First sent longer ago than `lifetimeMs`: the service may have forgotten the key, so it is not sent again. */
  | 'lifetime'
  /** Answered with a redirect that browsers hide from programs. */
  | 'redirect'

/** Why the service did not decide, and why a retry does not help now. */
export type LaterReason =
  /** 401 or 407: send again when there are fresh credentials. */
  | 'login'
  /** The service says that it is set up wrongly or has a defect. */
  | 'fault'

export type GaveUpReason =
  | LaterReason
  /** `deadlineMs` is over, or the service asked to come back after it. */
  | 'deadline'
  /** The retry budget is used up. */
  | 'budget'
  /** The signal was aborted. */
  | 'aborted'
  /** Another tab or process is sending it. */
  | 'held'
  /** No longer in the storage, so not sent: another tab or process got its answer, or forgot it. */
  | 'gone'

interface Common {
  readonly key: string
  /** How many times the operation was sent, in this call and before. 0: it was certainly not applied. */
  readonly attempts: number
  /** The error of the storage, if it could not store the result of this call. The stored entry is then out of date. */
  readonly storageError?: unknown
}

/** The operation was completed, now or by an earlier attempt. It is no longer in the storage. */
export interface Completed extends Common {
  readonly state: 'completed'
  /** Whether this is the stored response of an earlier attempt (`Idempotent-Replayed: true`). */
  readonly replayed: boolean
  /** The complete response. */
  readonly response: Response
  /** True if the body was larger than `responseBytesMax` and is missing in `response`. */
  readonly bodyOmitted: boolean
}

/** The service refused the operation permanently. It is no longer in the storage. */
export interface Refused extends Common {
  readonly state: 'refused'
  readonly status: number
  readonly problem: Problem | undefined
  /**
   * Whether you may send a (corrected) request with a new key; null: the service does not say, so check first whether
   * the operation took place.
   */
  readonly safeNewKey: boolean | null
  readonly replayed: boolean
  readonly response: Response
  readonly bodyOmitted: boolean
}

/**
 * The outcome is unknown. The operation stays in the storage and is not sent again automatically. Find out whether it
 * took effect; do not send it with a new key.
 */
export interface Unknown extends Common {
  readonly state: 'unknown'
  readonly reason: UnknownReason
  readonly problem: Problem | undefined
}

/** No answer yet. The operation stays in the storage (unless `gone`) and can be sent again later. */
export interface GaveUp extends Common {
  readonly state: 'gaveUp'
  readonly reason: GaveUpReason
  /** The result of the last attempt; undefined if there was none. */
  readonly last: LastSeen | undefined
  /** The service asked not to retry before this time, milliseconds since 1970. */
  readonly notBeforeAt: number | null
}

export type LastSeen =
  | { readonly kind: 'answer'; readonly status: number; readonly problem: Problem | undefined }
  | { readonly kind: 'network'; readonly error: unknown }
  | { readonly kind: 'timeout' }

export type OperationResult = Completed | Refused | Unknown | GaveUp
