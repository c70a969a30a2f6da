/**
 * Outdated: a job that ends because a newer one is to be done instead of it. (SC52)
 *
 * @module
 */

import type { JobRecord } from '../../contracts/store/job.ts'
import type { NewRecord } from '../../contracts/store/operation.ts'
import { randomUUID } from '../../shared/crypto.ts'
import type { Engine } from '../operation/engine.ts'
import { encodeOutcome, OUTCOME_VERSION } from '../operation/outcome.ts'
import { RETENTION_DEFAULT_MS } from '../retention/bounds.ts'
import { isCompensating } from './step/rejection-row.ts'

/** Rejected with `{ code: 'REPLACED', by }`. */
export function replacedRecord({ id, scope, fingerprint }: JobRecord, by: string): NewRecord {
  const outcome = { outcomeVersion: OUTCOME_VERSION, outcome: encodeOutcome({ code: 'REPLACED', by }) }
  const record = { id, scope, fingerprint, token: randomUUID(), state: 'rejected' as const, ...outcome }
  return { ...record, retentionMs: RETENTION_DEFAULT_MS }
}

/** Ends the earlier job when its replacement begins. A job that compensates, or has an effect in doubt, is kept. */
export async function endOutdated<Tx>({ store }: Engine<Tx>, id: string, by: string): Promise<void> {
  // The look-up makes an operator's outcome final. Otherwise an undo would let the earlier job run last.
  await store.operations.lookup(id)
  const job = await store.jobs.find(id)
  if (job === undefined || isCompensating(await store.jobs.steps(id))) return
  await store.jobs.end?.(replacedRecord(job, by), by)
}
