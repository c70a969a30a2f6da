/**
 * Repeated stops: a stop is no failure of a job. But a step that outlasts each of its processes would begin again for ever, as on a
 * host with a time limit. So from the third stop in a row without progress, each counts as a failure.
 *
 * The `reason` of the job has the count.
 *
 * @module
 */

import type { JobRecord } from '../../../contracts/store/job/job-store.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import type { HeldLease } from '../../lease/lease.ts'
import { lastChunks } from '../../progress/last-chunks.ts'
import { type OwnerEngine } from '../encryption/owner-engine.ts'
import { Stopping } from './lease-release-errors.ts'

class StoppedTooOften extends Error {
  constructor() {
    super(
      'it was stopped again and again before it finished a step. Split its work into steps, or raise forMs or stopTimeoutMs',
    )
    this.name = 'StoppedTooOften'
    inOwnWords(this)
  }
}

/** The cause with which a worker gives a stopped job back. */
export async function countedStop<Tx>(
  stop: Stopping,
  job: JobRecord | undefined,
  held: HeldLease,
  { reporter, store }: OwnerEngine<Tx>,
): Promise<Error> {
  // An import keeps its progress in chunks. That of another job counts too, because a chunk does not know its job.
  if (held.notes.hasAdvanced || (lastChunks.get(reporter) ?? -1) >= held.startedMs) return stop
  if (typeof job?.reason !== 'string') return stop
  // A claim returns the reason encrypted.
  const before = (await store.jobs.find(job.id).catch(() => undefined))?.reason ?? ''
  if (/stopping again$|StoppedTooOften/.test(before)) return new StoppedTooOften()
  return before.endsWith('stopping') ? new Stopping('stopping again') : stop
}
