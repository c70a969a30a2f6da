/**
 * Store contract: the guarded transaction. Operations, routes without a key, messages and job steps all run in one.
 *
 * The store answers a question before the user's work (the verdict) and writes a record after it. Only these two differ
 * by kind. Expected races are named results, decided by database time and unique constraints. (I1, I9, I14)
 *
 * @module
 */

import type { OutboxRow } from '../outbox/outbox-store.ts'

/** One transaction on one connection. Nothing is sent before the first statement, `ask` or `commit`. */
export interface GuardedTransaction<Tx, Verdict, Record> {
  /** The user's handle. Its first statement carries BEGIN and the question. It fails after a refusal and after the end. */
  readonly tx: Tx
  /** Whether the question has been sent. */
  readonly isAsked: boolean
  /** The deadlock or serialization failure that rolled the work back, even if the work caught it; otherwise undefined. */
  readonly conflict: unknown
  /** The error of a statement of the work that met a full disk, even if the work caught it. */
  readonly outage?: unknown
  /** @internal Set if the work may have missed confirmed writes. It replaces the work's refusal or error, which must not be final. */
  readonly staleRead?: Error | undefined
  /** Whether a statement of the work has failed because the connection was lost, whatever error the work made of that. */
  readonly hasMetLoss?: boolean
  /** @internal The hint for `endedByWork`. Default: the advice for SQL. */
  readonly endedByWorkHint?: string
  /** @internal Whether another process may have taken this one for dead, and rolled the transaction back. */
  readonly mayBeKilled?: boolean
  /** Sends the question unless it has been sent, and returns the verdict. Rejects if the store cannot answer. */
  ask(): Promise<Verdict>
  /** Database time, read in this transaction. */
  now(): Promise<Date>
  /**
   * Writes the record and the outbox rows and commits; asks first if necessary. After every result the transaction is
   * over. Rejects if it certainly did not commit and the reason is not a race; the caller then calls `rollback`.
   */
  commit(record: Record, outbox: readonly OutboxRow[]): Promise<CommitEnd>
  /** False if the work has ended the transaction itself. `commit` checks this on its own. */
  untouched(): Promise<boolean>
  /**
   * Ends the transaction without a trace and releases the connection. Never rejects, and may be called after any end.
   * `lost`: the connection was gone, so the database rolls back by itself, maybe later.
   */
  rollback(): Promise<'rolledBack' | 'lost'>
  /** Cuts the connection at once; the database rolls back by itself. */
  abort(reason: Error): void
}

/** The results of `commit`. */
export type CommitEnd =
  /** The record, the outbox rows and the work's writes are durable. */
  | 'committed'
  /** The verdict was against the work, and `ask` returns it. Nothing ran in the database. */
  | 'refused'
  /** Another transaction wrote the record first. Rolled back. */
  | 'exists'
  /** The lease of the job or of the waiting message was lost. Rolled back. */
  | 'fenced'
  /** Deadlock or serialization failure. Rolled back; a fresh transaction may succeed. */
  | 'conflict'
  /** The work ran COMMIT or ROLLBACK itself. We wrote nothing after that; its own COMMIT stays. */
  | 'endedByWork'
  /** The answer to COMMIT was lost, so it may have taken place. */
  | 'unresolved'

/**
 * Is the key of an operation free?
 * - `claimed`: yes; this attempt owns the operation until its transaction ends.
 * - `recorded`: a live record exists.
 * - `busy`: another attempt works on the same payload.
 * - `otherPayload`: another attempt works on another payload under this key.
 */
export type OperationVerdict = 'claimed' | 'recorded' | 'busy' | 'otherPayload'

/**
 * Is a message new?
 * - `new`: yes; its mark is in this transaction.
 * - `duplicate`: applied before with the same content.
 * - `mismatch`: applied before, or waiting, with other content.
 * - `expired`: applied before, but the mark's retention is over.
 * - `busy`: another transaction works on it; ask again later.
 * - `behind`: an earlier message of its key waits.
 */
export type InboxVerdict = 'new' | 'duplicate' | 'mismatch' | 'expired' | 'busy' | 'behind'

/** Is the lease of a job still ours? */
export type StepVerdict = 'held' | 'fenced'

export type AnyVerdict = OperationVerdict | readonly InboxVerdict[] | StepVerdict

/**
 * The transaction of one message or one batch. The question writes the marks, so `commit` takes no record. There is one
 * verdict per message, in order; a mark that a batch repeats is `duplicate` or `mismatch` the second time.
 */
export interface InboxTransaction<Tx> extends GuardedTransaction<Tx, readonly InboxVerdict[], undefined> {
  /** Raises the entity's version; false if this version or a higher one was seen before. (R35) */
  ifNewer(consumer: string, entity: string, version: bigint): Promise<boolean>
  /** `commit` writes these texts into the new marks with these ids. (R65) */
  keepResults(results: ReadonlyMap<string, string>): void
}
