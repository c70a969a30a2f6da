/**
 * The public types of the ledger.
 *
 * @module
 */

import type { PgResult, PgStatement } from '../stores/postgres/connection/driver-types.ts'
import type { CheckedMovement, NewEntry, NewReversal } from './entry-checks-and-fingerprint.ts'
import type { Instant } from './instant.ts'

/** The part of a `pg.Pool` or `pg.PoolClient` that the ledger uses. */
export interface LedgerConnection {
  query(statement: PgStatement): Promise<PgResult>
}

/** A posted entry. `posted`: this call posted it. `existing`: it was already there, and nothing was added. */
export interface Posted {
  readonly kind: 'posted' | 'existing'
  readonly id: string
  /** Time of the database, ISO 8601 in UTC with microseconds. */
  readonly recordedAt: string
}

/**
 * The result of a reversal. `missing`: there is no such entry. `reversed`: another entry has already reversed it; `by`
 * is its id.
 */
export type Reversed =
  | Posted
  | { readonly kind: 'missing' }
  | { readonly kind: 'reversed'; readonly by: string; readonly recordedAt: string }

/** A stored entry. */
export interface LedgerEntry {
  readonly id: string
  readonly recordedAt: string
  readonly note: string | undefined
  /** Id of the entry that this one reverses. */
  readonly reverses: string | undefined
  /** Id of the entry that reversed this one. */
  readonly reversedBy: string | undefined
  readonly movements: readonly CheckedMovement[]
}

/** The ledger inside your transaction: entries commit or roll back with it. */
export interface LedgerInTransaction {
  /**
   * Posts an entry once.
   *
   * @throws {OnceError} `IDEMPOTENCY_KEY_REUSED`: the id was used for another entry. `TOO_BUSY`: another open
   *   transaction posts the same id and did not end within 10 s (or your `lock_timeout`). `NOT_A_TRANSACTION`: you
   *   passed a pool, or no transaction is open. `SCHEMA_MISSING`, `STORE_UNAVAILABLE`.
   * @throws {TypeError} The entry is not balanced, or a value is invalid; see {@link NewEntry}.
   */
  post(entry: NewEntry): Promise<Posted>
  /**
   * Posts the same movements with opposite signs. An entry can be reversed only once.
   *
   * @throws {OnceError} The errors of `post`.
   */
  reverse(id: string, reversal: NewReversal): Promise<Reversed>
  /**
   * The balance of an account in one currency, in minor units, including this transaction. 0 if it has no movements.
   */
  balance(account: string, currency: string): Promise<bigint>
  /** The balances of an account in all its currencies. */
  balances(account: string): Promise<ReadonlyMap<string, bigint>>
  /** The entry, or undefined. */
  entry(id: string): Promise<LedgerEntry | undefined>
  /**
   * Locks accounts until this transaction ends, so that their balances do not change between reading and posting. Other
   * transactions that call `hold` for the same accounts wait. Use it in READ COMMITTED. Under REPEATABLE READ it throws, and
   * SERIALIZABLE is safe only if all transactions that post use it.
   *
   * @throws {OnceError} `TOO_BUSY`: an account was not free within 10 s (or your `lock_timeout`).
   */
  hold(...accounts: readonly string[]): Promise<void>
}

/** Options for questions about the past. */
export interface AsOf {
  /**
   * Include only entries that were recorded up to this time, by the clock of the database. It must be in the past. A
   * text needs a time zone and may have microseconds, like `recordedAt`; a Date has milliseconds.
   *
   * @remarks
   * If the database's clock is set back, a new entry never gets an earlier time than the newest entry. A past balance can then change in one
   * case: you read it before the clock went back, for an instant after that newest entry.
   */
  readonly asOf?: Instant | undefined
  readonly signal?: AbortSignal | undefined
}

export interface Ledger {
  /**
   * Posts an entry once, in its own transaction or in the guarded transaction of the same pool around the caller. It is safe to
   * repeat the call after an error. See {@link LedgerInTransaction.post}.
   *
   * @remarks
   * In a guarded transaction it throws while a cursor is open, or if the transaction's mode or role forbids the write.
   * An entry takes one round trip and about 150 bytes, plus 150 for each movement. You can read the tables `ledger_entry` and
   * `ledger_movement` with SQL.
   */
  post(entry: NewEntry): Promise<Posted>
  /** Reverses an entry once, in the same transaction as `post`. See {@link LedgerInTransaction.reverse}. */
  reverse(id: string, reversal: NewReversal): Promise<Reversed>
  /**
   * The balance of an account in one currency, in minor units.
   *
   * With `asOf`, the answer never changes later: the call waits for transactions that were posting at that time.
   *
   * @throws {OnceError} `TOO_BUSY`: such a transaction was still open after `settleMs`. `REPLICA_REFUSED`: a standby
   *   server cannot answer this.
   * @throws {RangeError} `asOf` is not in the past.
   */
  balance(account: string, currency: string, options?: AsOf): Promise<bigint>
  /** The balances of an account in all its currencies. */
  balances(account: string, options?: AsOf): Promise<ReadonlyMap<string, bigint>>
  /** The entry, or undefined. */
  entry(id: string): Promise<LedgerEntry | undefined>
  /**
   * Locks accounts until the guarded transaction of the same pool around the caller ends. See {@link LedgerInTransaction.hold}.
   *
   * @throws {OnceError} `NOT_A_TRANSACTION`: there is no such transaction.
   */
  hold(...accounts: readonly string[]): Promise<void>
  /** The ledger inside your transaction. `tx` is the client on which BEGIN has run. */
  in(tx: LedgerConnection): LedgerInTransaction
}

export interface LedgerOptions {
  /** Schema of the tables. Default `effectively_once`. */
  readonly schema?: string | undefined
  /** How long a query about a past time waits for open transactions, milliseconds. Default 10_000; 0 to 600_000. */
  readonly settleMs?: number | undefined
}
