/**
 * Opens a guarded transaction with the store's `openGuarded`. Older stores and wrappers go through ./legacy-transactions.ts.
 *
 * @module
 */

import type {
  GuardedTransaction,
  InboxTransaction,
  OperationVerdict,
  StepVerdict,
} from '../transaction/guarded-transaction.ts'
import type { LegacyInbox, LegacyOperation, LegacyStep } from '../transaction/legacy.ts'
import type { Opens } from '../transaction/opener-interface.ts'
import { fromLegacyInbox, fromLegacyOperation, fromLegacyStep } from './legacy-transactions.ts'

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
