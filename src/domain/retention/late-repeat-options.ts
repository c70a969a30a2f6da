/**
 * The options about late repeats that all entry points with a key share.
 *
 * @module
 */

import { choice, duration, type Rule } from '../../shared/option-table.ts'
import type { Duration } from '../../shared/time-values.ts'
import { RETENTION_MAX_MS } from './bounds.ts'

export type WhenExpired = 'report' | 'keep' | 'refuse' | 'ignore'

export interface LateRepeatOptions {
  /**
   * How to treat a key that is older than `retentionMs` and has no record. Its age is known from `madeAt`, or if it is a
   * UUIDv7 or a ULID. `report` (default): run it and warn. `keep`: park it as `expired` until a redrive; a caller that waits
   * gets KEY_EXPIRED. `refuse`: only throw KEY_EXPIRED. `ignore`: run it.
   *
   * @remarks
   * A key that has only hexadecimal digits counts as neither a UUIDv7 nor a ULID. The check allows for a sender whose clock is up to
   * five minutes ahead, or a hundredth of the retention if that is less. Scope and key do not find a parked request or transaction, so
   * take its id from `list` or from the warning.
   */
  readonly whenExpired?: WhenExpired | undefined
  /**
   * How long after the first attempt a duplicate can arrive, milliseconds. The default of `retentionMs` grows to it.
   * Default: the `horizon` of `createOnce`; 0 to 10 years.
   */
  readonly horizonMs?: number | Duration | undefined
}

export const WHEN_EXPIRED: Rule<WhenExpired> = /* @__PURE__ */ choice(['report', 'keep', 'refuse', 'ignore'], 'report')
export const HORIZON: Rule<undefined> = /* @__PURE__ */ duration(0, RETENTION_MAX_MS, undefined)

export interface ExpirySettings {
  readonly retentionMs: number
  readonly whenExpired: WhenExpired
  /** Set if stored data is encrypted. A kept operation is then listed without its key. */
  readonly encryption?: unknown
}
