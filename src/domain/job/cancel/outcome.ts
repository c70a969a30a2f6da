/**
 * The outcome of a cancelled operation, in the form that its caller reads.
 *
 * @module
 */

import type { Cancel } from '../../../contracts/store/job/cancel.ts'
import type { JobRecord } from '../../../contracts/store/job/job-store.ts'
import type { KeyRing } from '../../../encryption/key-ring.ts'
import { randomUUID } from '../../../shared/crypto.ts'
import { encodeOutcome, OUTCOME_VERSION } from '../../operation/outcome.ts'
import { finisherOf } from '../../operation/unfinished-request-data.ts'
import { Ending } from '../../operation/work-result.ts'
import { callerOf } from '../finish/caller-data.ts'
import { endingOfJob, rejectedResponse } from '../finish/response.ts'

/** The rejection of a cancelled operation. */
export interface Cancelled {
  readonly code: 'CANCELLED'
}

export const CANCELLED: Cancelled = { code: 'CANCELLED' }

/** A request gets the rejection as a stored response. @throws {OnceError} RESULT_UNAVAILABLE. */
export function cancelledEnding(job: JobRecord | undefined, ring: KeyRing | undefined): Ending {
  const rules = job !== undefined && hasCaller(job) ? callerOf(job).response : undefined
  if (job === undefined || rules === undefined) return new Ending('rejected', CANCELLED)
  return endingOfJob(rejectedResponse(CANCELLED), job.id, rules, ring)
}

/** It holds no data of users, so it is not encrypted. */
export function storedOutcome({ value, response }: Ending, retentionMs: number): Cancel['outcome'] {
  const encoded = { outcome: encodeOutcome(value), outcomeVersion: OUTCOME_VERSION }
  const kept = { response: response?.bytes, responseRetentionMs: response?.retentionMs }
  return { token: randomUUID(), state: 'rejected', ...encoded, ...kept, retentionMs }
}

export function hasCaller({ kind }: Pick<JobRecord, 'kind'>): boolean {
  return kind === null || finisherOf(kind) !== undefined
}
