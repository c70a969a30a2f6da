/**
 * Repeat: an attempt that found its key, or the id of its message, already in use.
 *
 * @module
 */

import type { Store } from '../../contracts/store/store.ts'
import type { ErrorCode } from '../../shared/errors.ts'
import type { Reporter } from '../../shared/reporter.ts'
import type { Registry } from '../../shared/running-parts.ts'

/** `run` also stands for transactions and statements, `job` for its starts, and `delivery` for consumers and listeners. */
export type RepeatPart = 'request' | 'webhook' | 'run' | 'job' | 'delivery'
/** `refused`: the caller got no result, for another reason than those before it. */
export type RepeatEvent = 'repeated' | 'mismatch' | 'busy' | 'refused' | 'replaced'

/** `atMs` is by `performance.now()`. */
export type Repeat = readonly [
  id: string,
  part: RepeatPart,
  ending: RepeatEvent | ErrorCode,
  consumer: string,
  atMs: number,
]

export interface RepeatHost {
  /** @internal */
  readonly store: Pick<Store<unknown>, 'repeats'>
  readonly reporter: Reporter
  readonly registry: Registry
}

/** Other errors say nothing about an earlier attempt. */
export const EVENTS: Readonly<Partial<Record<RepeatEvent | ErrorCode, RepeatEvent>>> = {
  repeated: 'repeated',
  mismatch: 'mismatch',
  busy: 'busy',
  refused: 'refused',
  replaced: 'replaced',
  IDEMPOTENCY_KEY_REUSED: 'mismatch',
  OPERATION_IN_PROGRESS: 'busy',
  OPERATION_PARKED: 'refused',
  OUTCOME_UNKNOWN: 'refused',
  RESULT_UNAVAILABLE: 'refused',
  NOT_APPLIED: 'refused',
  ERASED: 'refused',
}
