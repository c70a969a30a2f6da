/**
 * The answer of `kind.status`.
 *
 * @module
 */

import type { JobOutcome } from '../step/child-options.ts'

/** Plain JSON without ids or error texts. Only a job that exists has more than `state`. Later releases may add members. */
export type JobStatus<Result> = { readonly state: 'notFound' } | ((Unfinished | JobOutcome<Result>) & Progress)

/** `parked` needs a person. `unknown` waits for a proof of a call that may have taken effect. */
type Unfinished = {
  /** The attempts that have failed or crashed. A redrive sets it to 0. */
  readonly failedAttempts: number
} & ({ readonly state: 'running' | 'parked' | 'unknown' } | { readonly state: 'waiting'; readonly why: JobWait })

/** Why a job does not run. Later releases may add causes. */
export interface JobWait {
  /**
   * - `worker`: it is due, and the next free worker takes it.
   * - `limit`, `paused`: a limit, a provider's `Retry-After` or a pause holds it back.
   * - `older-run`: an older run of its key has not ended.
   * - `delay`, `retry`: its start is delayed, or it is in backoff.
   * - `signal`, `sleep`, `condition`: it is in `op.waitFor` or `op.receive`, a sleep, or `op.waitUntil`.
   */
  readonly cause: 'worker' | 'limit' | 'paused' | 'older-run' | 'delay' | 'retry' | 'signal' | 'sleep' | 'condition'
  /** With `signal`: its name. */
  readonly name?: string
  /** With `delay`, `retry`, `signal` and `sleep`: the milliseconds until the job is due at the latest. */
  readonly dueInMs?: number
}

interface Progress {
  /** A cancel has reached it. It may still be compensating. */
  readonly isCancelled: boolean
  /** The last value of `op.emit`. Absent if the job has emitted none or has taken it back, and after `erase`. */
  readonly output?: unknown
  readonly children: ChildCounts
}

/** The jobs of `op.startChildren` that are stored. `rejected` includes the cancelled ones, and `unfinished` the parked ones. */
export interface ChildCounts {
  readonly total: number
  readonly succeeded: number
  readonly rejected: number
  readonly unfinished: number
}
