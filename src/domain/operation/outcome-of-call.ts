/**
 * Outcome of a call: the last step that transactions, statements and runs share.
 *
 * @module
 */

import type { Attempt, FoundRecord, OperationRecord } from '../../contracts/store/operation/operation-store.ts'
import { ownCodeOf, resultOfError } from './call-event.ts'
import type { Engine } from './engine.ts'
import { type Outcome, outcomeOf, ownOutcome } from './operation.ts'

/** The caller's outcome of a transaction, a statement or a run. Counts the call if it is a repeat. */
export async function outcomeOfCall<Tx, T, R>(
  { secrets, repeats }: Engine<Tx>,
  { id, fingerprint }: Attempt,
  finding: Promise<Found> | { readonly record: FoundRecord; readonly replayed: true },
  isOurKey?: boolean,
): Promise<Outcome<T, R>> {
  try {
    const found = await finding
    if (!found.replayed) return ownOutcome(found.record)
    const outcome = outcomeOf<T, R>(found.record, fingerprint, secrets)
    if (!isOurKey) repeats.add(id, 'run', 'repeated')
    return outcome
  } catch (error) {
    if (!isOurKey) repeats.add(id, 'run', ownCodeOf(error))
    throw error
  }
}

/** The record of an operation, and whether it was there before this call. */
export interface Found {
  readonly record: OperationRecord
  readonly replayed: boolean
}

/** Also passes an error of the work to `onError`. A refusal of the key is an answer. */
export function reportingWork<Tx>({ reporter }: Engine<Tx>, { id }: Attempt, finding: Promise<Found>): Promise<Found> {
  const { errors } = reporter.events
  if (!errors.isHeard) return finding
  return finding.catch((error: unknown) => {
    if (resultOfError(error) === 'failed') errors.thrown('transaction-failed', { operationId: id, error })
    throw error
  })
}
