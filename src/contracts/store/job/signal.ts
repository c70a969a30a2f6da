/**
 * Signals and waits. A wait is two memos: `NAME` has its deadline, and `NAME#signal` its signal or its time-out. A step is stored
 * only once, so exactly one of the two wins. The job's lock orders a signal and a cancel.
 *
 * A signal is stored with the verdict `signal`. So every ending lists it (../effect/uncompensated-steps.ts), unless an owner has settled it.
 *
 * @module
 */

/** `resultVersion` of a deadline and of a time-out. It exceeds ENCRYPTED, but is not encrypted (schema/formats.md). */
export const WAIT_VERSION = 2_003
/** `resultVersion` of a signal, which still distinguishes it from a time-out after an erasure. */
export const SIGNAL_VERSION = 2_004
/** `resultVersion` of `NAME#time`, the time-out of `op.waitUntil`, or of one of several waits for a signal. It leaves the signal open. */
export const ROUND_VERSION = 2_005
/** The end of a wait is no part of the handler's path, because a signal may come first. */
export const END_POSITION = -1
/** For one job. */
export const SIGNALS_MAX = 1_000

/** The `op.waitFor` (`signal`), or the `op.sleep` or `op.waitUntil` (`time`) that a job is in. It lasts until the job is due. */
export interface Wait {
  readonly name: string
  readonly for: 'signal' | 'time'
  /** It is an `op.waitUntil`, and the job is due for its next look. */
  readonly looks?: true | undefined
}

export interface StoredEnd {
  /** Null after an erasure. */
  readonly result: string | null
  readonly resultVersion: number
}
