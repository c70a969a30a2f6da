/**
 * Options of `once.transaction` and `once.statement`.
 *
 * @module
 */

import type { Isolation } from '../../contracts/store/operation/operation-store.ts'
import {
  AS_GIVEN,
  boolean,
  choice,
  duration,
  integer,
  OptionTable,
  type Rule,
  SIGNAL,
} from '../../shared/option-table.ts'
import type { Duration } from '../../shared/time-values.ts'
import { RETENTION_DEFAULT_MS, RETENTION_MAX_MS } from '../retention/bounds.ts'
import { HORIZON, type LateRepeatOptions, WHEN_EXPIRED } from '../retention/late-repeat-options.ts'
import type { SerializeBy } from './serialize-by.ts'

export interface TransactionOptions extends LateRepeatOptions {
  /**
   * If another process works on the operation: `reject` (default) throws OPERATION_IN_PROGRESS at once, `wait` waits
   * for the result for up to `waitMs`.
   */
  readonly whenInProgress?: 'reject' | 'wait' | undefined
  /**
   * Works with a common name run one at a time. Default none.
   *
   * @remarks
   * That holds until their commit, in all processes. After `waitMs` without its turn, the call throws TOO_BUSY. If `signal` aborts that
   * wait, the call throws its reason.
   */
  readonly serializeBy?: SerializeBy
  /** How long to wait for another process or for `serializeBy`, milliseconds. Default 10_000; 1 to 300_000. */
  readonly waitMs?: number | undefined
  /**
   * Skips the check for duplicates before the work, which saves a round trip. A duplicate then
   * runs its work, and is rolled back at the end. Default false.
   */
  readonly optimistic?: boolean | undefined
  /** Isolation level of the transaction. Default: the setting of the database. */
  readonly isolation?: Isolation | undefined
  /**
   * Time limit of one attempt, milliseconds. If a process crashes, its key also becomes free after this time. Default
   * 30_000; 100 to 3_600_000.
   */
  readonly timeoutMs?: number | undefined
  /**
   * Attempts after deadlocks, serialization failures and lost connections. Unless you set it, deadlocks and serialization failures
   * get 10 attempts. Default 3; 1 to 10.
   */
  readonly attemptsMax?: number | undefined
  /** How long the outcome is kept and the key stays in use, milliseconds. Default 30 days; 1 to 10 years. */
  readonly retentionMs?: number | Duration | undefined
  /** Aborts the waiting for another process. It does not abort running work. */
  readonly signal?: AbortSignal | undefined
}

type Unset = 'serializeBy' | 'isolation' | 'signal' | 'horizonMs'

export const TRANSACTION_OPTIONS: OptionTable<TransactionOptions, Unset> = /* @__PURE__ */ new OptionTable(() => ({
  whenInProgress: choice(['reject', 'wait'], 'reject'),
  serializeBy: AS_GIVEN,
  waitMs: integer(1, 300_000, 10_000),
  optimistic: boolean(false),
  isolation: ISOLATION,
  timeoutMs: integer(100, 3_600_000, 30_000),
  attemptsMax: integer(1, 10, 3),
  retentionMs: RETENTION,
  signal: SIGNAL,
  whenExpired: WHEN_EXPIRED,
  horizonMs: HORIZON,
}))

export interface StatementOptions extends LateRepeatOptions {
  /** How long the outcome is kept and the key stays in use, milliseconds. Default 30 days; 1 to 10 years. */
  readonly retentionMs?: number | Duration | undefined
  /** Attempts after deadlocks and lost connections. Default 3; 1 to 10. */
  readonly attemptsMax?: number | undefined
}

export const STATEMENT_OPTIONS: OptionTable<StatementOptions, 'horizonMs'> = /* @__PURE__ */ new OptionTable(() => ({
  retentionMs: RETENTION,
  attemptsMax: integer(1, 10, 3),
  whenExpired: WHEN_EXPIRED,
  horizonMs: HORIZON,
}))

export const ISOLATION: Rule<Isolation | undefined> = /* @__PURE__ */ choice(
  ['read committed', 'repeatable read', 'serializable'],
  undefined,
)
export const RETENTION: Rule<number> = /* @__PURE__ */ duration(1, RETENTION_MAX_MS, RETENTION_DEFAULT_MS)
