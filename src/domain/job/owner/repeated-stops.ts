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
import type { Reporter } from '../../../shared/reporter.ts'
import type { HeldLease } from '../../lease/lease.ts'
import { lastChunks } from '../../progress/last-chunks.ts'

export class StoppedTooOften extends Error {
  constructor() {
    super(
      'it was stopped again and again before it finished a step. Split its work into steps, or raise forMs or stopTimeoutMs',
    )
    this.name = 'StoppedTooOften'
    inOwnWords(this)
  }
}

/** The stops in a row without progress, before the one that ends this attempt; 2 stands for more too. */
export function stopsBefore(job: JobRecord | undefined, held: HeldLease, reporter: Reporter): 0 | 1 | 2 {
  // An import keeps its progress in chunks. That of another job counts too, because a chunk does not know its job.
  if (held.hasAdvanced || (lastChunks.get(reporter) ?? -1) >= held.startedMs) return 0
  const reason = job?.reason ?? ''
  return /stopping again$|StoppedTooOften/.test(reason) ? 2 : reason.endsWith('stopping') ? 1 : 0
}
