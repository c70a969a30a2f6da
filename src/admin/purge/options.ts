/**
 * Options of `once.admin.purge`.
 *
 * @module
 */

import { duration, integer, OptionTable, type Settings, SIGNAL } from '../../shared/option-table.ts'
import type { Duration } from '../../shared/time-values.ts'
import { HISTORY_MS_MAX } from './auto-options.ts'

export interface PurgeOptions {
  /** Rows to delete in one transaction. Default 1_000; 1 to 4_000. */
  readonly batchRows?: number | undefined
  /** Pause between transactions, milliseconds. Default 10; 0 to 10_000. */
  readonly restMs?: number | undefined
  /** Start no new transaction after this time, milliseconds. Default 60_000; 1 to 86_400_000. */
  readonly timeMs?: number | undefined
  /**
   * Also delete published messages from the history if they are older than this, milliseconds. Default: keep them. 0 to
   * 10 years.
   */
  readonly historyMs?: number | Duration | undefined
  /** Stops the purge. The report counts the rows deleted until then. */
  readonly signal?: AbortSignal | undefined
}

export const PURGE_OPTIONS: OptionTable<PurgeOptions, 'historyMs' | 'signal'> = /* @__PURE__ */ new OptionTable(() => ({
  batchRows: integer(1, 4_000, 1_000),
  restMs: integer(0, 10_000, 10),
  timeMs: integer(1, 86_400_000, 60_000),
  historyMs: duration(0, HISTORY_MS_MAX, undefined),
  signal: SIGNAL,
}))

export type PurgeSettings = Settings<PurgeOptions, 'historyMs' | 'signal'>
