/**
 * Outdated: a job that ends because a newer one is to be done instead of it. (SC52)
 *
 * No store knows whether a job has a compensation: only a replay of its handler finds that out. A replay also repeats the code
 * between the steps, with the outdated payload, so only the jobs of a kind that compensates are cancelled.
 *
 * @module
 */

import type { JobRecord } from '../../contracts/store/job.ts'
import type { EndAnswer } from '../../contracts/store/job-replace.ts'
import type { NewRecord } from '../../contracts/store/operation.ts'
import { randomUUID } from '../../shared/crypto.ts'
import type { Engine } from '../operation/engine.ts'
import { encodeOutcome, OUTCOME_VERSION } from '../operation/outcome.ts'
import { RETENTION_DEFAULT_MS } from '../retention/bounds.ts'
import { isAccepted } from './cancel/cancel.ts'
import { cancelledEnding, storedOutcome } from './cancel/outcome.ts'
import type { LeaseSettings } from './settings.ts'
import { isCompensating } from './step/rejection-row.ts'
import { reportCancelledInstead } from './trouble.ts'

/** Rejected with `{ code: 'REPLACED', by }`. */
export function replacedRecord({ id, scope, fingerprint }: JobRecord, by: string): NewRecord {
  const outcome = { outcomeVersion: OUTCOME_VERSION, outcome: encodeOutcome({ code: 'REPLACED', by }) }
  const record = { id, scope, fingerprint, token: randomUUID(), state: 'rejected' as const, ...outcome }
  return { ...record, retentionMs: RETENTION_DEFAULT_MS }
}

/** Ends or cancels the earlier job when its replacement begins. A job that compensates or is parked is kept. */
export async function endOutdated<Tx>(
  engine: Engine<Tx>,
  ofKind: LeaseSettings,
  id: string,
  by: string,
): Promise<void> {
  const { operations, jobs } = engine.store
  // The look-up makes an operator's outcome final. Otherwise an undo would let the earlier job run last.
  await operations.lookup(id)
  const job = await jobs.find(id)
  if (job === undefined || isCompensating(await jobs.steps(id))) return
  await (cancelsOutdated(ofKind) ? cancelOutdated(engine, ofKind, job) : jobs.end?.(replacedRecord(job, by), by))
}

export function cancelsOutdated({ whenReplaced, noticed }: LeaseSettings): boolean {
  return whenReplaced === undefined ? noticed?.compensates === true : whenReplaced === 'cancel'
}

/** A job that cannot be cancelled goes on, so that it succeeds or compensates by itself. */
export async function cancelOutdated<Tx>(
  { store, reporter }: Engine<Tx>,
  { whenReplaced, retentionMs }: LeaseSettings,
  { id, kind, state }: JobRecord,
  tx?: Tx,
): Promise<EndAnswer> {
  if (whenReplaced === undefined) reportCancelledInstead(reporter, kind)
  if (state === 'parked' || store.jobs.cancel === undefined) return 'kept'
  const outcome = storedOutcome(cancelledEnding(undefined, undefined), retentionMs)
  const answer = await store.jobs.cancel({ id, withRuns: false, outcome }, tx)
  if (isAccepted(answer)) return 'ended'
  return answer === 'busy' ? 'kept' : 'decided'
}
