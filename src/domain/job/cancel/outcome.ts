/**
 * The outcome of a cancelled operation, in the form that its caller reads.
 *
 * @module
 */

import type { JobRecord } from '../../../contracts/store/job/job-store.ts'
import type { KeyRing } from '../../../encryption/key-ring.ts'
import { finisherOf } from '../../operation/unfinished-request-data.ts'
import { Ending } from '../../operation/work-result.ts'
import { callerOf } from '../finish/caller-data.ts'
import { endingOfJob, rejectedResponse } from '../finish/response.ts'
import { CANCELLED } from '../step/cancelled-outcome.ts'

/** A request gets the rejection as a stored response. @throws {OnceError} RESULT_UNAVAILABLE. */
export function cancelledEnding(job: JobRecord | undefined, ring: KeyRing | undefined): Ending {
  const rules = job !== undefined && hasCaller(job) ? callerOf(job).response : undefined
  if (job === undefined || rules === undefined) return new Ending('rejected', CANCELLED)
  return endingOfJob(rejectedResponse(CANCELLED), job.id, rules, ring)
}

export function hasCaller({ kind }: Pick<JobRecord, 'kind'>): boolean {
  return kind === null || finisherOf(kind) !== undefined
}
