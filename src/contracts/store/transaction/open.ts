/**
 * Opens a guarded transaction with the store's `openGuarded`. Older stores and wrappers go through ./legacy.ts.
 *
 * @module
 */

import type { GuardedTransaction, InboxTransaction, OperationVerdict, StepVerdict } from './guarded-transaction.ts'
import {
  fromLegacyInbox,
  fromLegacyOperation,
  fromLegacyStep,
  type LegacyInbox,
  type LegacyOperation,
  type LegacyStep,
} from './legacy.ts'

/** The part of a store that opens guarded transactions for a `Subject`: an attempt, messages or a lease. */
export interface Opens<Subject, Options, Transaction> {
  /** Takes a connection, within a time limit, and prepares the transaction. Absent in stores written for release 0.1.0. */
  openGuarded?(subject: Subject, options: Options): Promise<Transaction>
  /** Set with `openGuarded` to the store's own `open` or `openStep`. If a wrapper replaces that method, it is called instead. */
  readonly ownOpen?: unknown
}

export function openOperation<Tx, R, S, O>(
  store: Opens<S, O, GuardedTransaction<Tx, OperationVerdict, R>> & {
    open: (attempt: S, options: O) => Promise<LegacyOperation<Tx, R>>
  },
  attempt: NoInfer<S>,
  options: NoInfer<O>,
): Promise<GuardedTransaction<Tx, OperationVerdict, R>> {
  if (store.open === store.ownOpen && store.openGuarded) return store.openGuarded(attempt, options)
  return store.open(attempt, options).then(fromLegacyOperation)
}

export function openInbox<Tx, S, O>(
  store: Opens<S, O, InboxTransaction<Tx>> & { open: (runs: S, options: O) => Promise<LegacyInbox<Tx>> },
  runs: NoInfer<S>,
  options: NoInfer<O>,
): Promise<InboxTransaction<Tx>> {
  if (store.open === store.ownOpen && store.openGuarded) return store.openGuarded(runs, options)
  return store.open(runs, options).then(fromLegacyInbox)
}

export function openStep<Tx, R, S, O>(
  store: Opens<S, O, GuardedTransaction<Tx, StepVerdict, R>> & {
    openStep: (lease: S, options: O) => Promise<LegacyStep<Tx, R>>
  },
  lease: NoInfer<S>,
  options: NoInfer<O>,
): Promise<GuardedTransaction<Tx, StepVerdict, R>> {
  if (store.openStep === store.ownOpen && store.openGuarded) return store.openGuarded(lease, options)
  return store.openStep(lease, options).then(fromLegacyStep)
}
