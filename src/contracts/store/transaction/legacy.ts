/**
 * COMPATIBILITY ONLY. Skip this file when you follow a transaction.
 *
 * Release 0.1.0 had three transaction contracts, each with its own words, returned by `open` and `openStep`. A user's
 * store may implement them, and a user's wrapper may call them on our stores. ../rules/legacy-transactions.ts translates them.
 *
 * @module
 */

import type { OutboxRow } from '../outbox/outbox-store.ts'
import type { InboxTransaction, InboxVerdict, OperationVerdict } from './guarded-transaction.ts'

/** The released answer of `succeedIn` in another transaction than the one that claimed. */
export const OTHER_TRANSACTION = 'fenced'

export interface Unchanged<Tx> {
  readonly tx: Tx
  now(): Promise<Date>
  rollback(): Promise<'rolledBack' | 'lost'>
  abort(reason: Error): void
}

export interface LegacyOperation<Tx, R> extends Unchanged<Tx> {
  readonly conflict: unknown
  verdict(): Promise<OperationVerdict> | undefined
  decide(): Promise<OperationVerdict>
  finish(
    record: R,
    outbox: readonly OutboxRow[],
  ): Promise<'stored' | 'lost' | 'fenced' | 'retry' | 'unresolved' | Exclude<OperationVerdict, 'claimed'>>
  untouched(): Promise<boolean>
}

export interface LegacyInbox<Tx> extends Unchanged<Tx>, Pick<InboxTransaction<Tx>, 'ifNewer' | 'keepResults'> {
  begin(): Promise<readonly InboxVerdict[]>
  verdicts(): Promise<readonly InboxVerdict[]> | undefined
  finish(
    outbox: readonly OutboxRow[],
  ): Promise<'committed' | 'fenced' | 'ended' | 'retry' | 'unresolved' | readonly InboxVerdict[]>
}

export interface LegacyStep<Tx, R> extends Unchanged<Tx> {
  readonly conflict: unknown
  held(): Promise<boolean> | undefined
  finish(
    step: R,
    outbox: readonly OutboxRow[],
  ): Promise<'stored' | 'exists' | 'fenced' | 'ended' | 'retry' | 'unresolved'>
}
