/**
 * The options about late repeats that all entry points with a key share.
 *
 * @module
 */

import { choice, integer, type Rule } from '../../shared/option-table.ts'
import { RETENTION_MAX_MS } from './bounds.ts'

export type WhenExpired = 'report' | 'keep' | 'refuse' | 'ignore'

export interface LateRepeatOptions {
  /**
   * For a key without a record that is older than `retentionMs` (a UUIDv7, a ULID, or by `madeAt`). `report` (default): run
   * it and warn. `keep`: park it as `expired` until a redrive; a caller that waits gets KEY_EXPIRED. `refuse`: only throw
   * KEY_EXPIRED. `ignore`: run it.
   */
  readonly whenExpired?: WhenExpired | undefined
  /**
   * How late a repeat can come, milliseconds. A shorter `retentionMs` is reported. Default: the `horizon` of `createOnce`; 0
   * to 10 years.
   */
  readonly horizonMs?: number | undefined
}

export const WHEN_EXPIRED: Rule<WhenExpired> = /* @__PURE__ */ choice(['report', 'keep', 'refuse', 'ignore'], 'report')
export const HORIZON: Rule<undefined> = /* @__PURE__ */ integer(0, RETENTION_MAX_MS, undefined)

export interface ExpirySettings {
  readonly retentionMs: number
  readonly whenExpired: WhenExpired
  /** Set if stored data is encrypted. A kept operation is then listed without its key. */
  readonly encryption?: unknown
}
