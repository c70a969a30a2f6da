/**
 * Detect takeover: whether a claim follows an ended lease, and not an attempt that gave the operation back.
 *
 * @module
 */

import type { JobEvent } from '../../../contracts/store/job/job-event.ts'
import type { JobRecord, JobStore, Lease } from '../../../contracts/store/job/job-store.ts'

const GIVEN_BACK: ReadonlySet<JobEvent['event']> = new Set(['released', 'failed', 'unknown', 'parked', 'cancelled'])

/** Whether the attempt with this fence has reported its end, or was ended on purpose. */
export function wasGivenBack(history: readonly JobEvent[], fence: bigint): boolean {
  return history.some((entry) => entry.fence === fence && GIVEN_BACK.has(entry.event))
}

/**
 * Never rejects. It reads the history unless all earlier attempts have failed or all have crashed: counts have no order, and
 * leave out the crash of a worker that had prefetched the job.
 */
export async function followsEndedLease(
  jobs: Pick<JobStore<unknown>, 'history'>,
  { job, lease }: { readonly job: JobRecord | undefined; readonly lease: Lease },
): Promise<boolean> {
  const earlier = lease.fence - 1n
  if (job === undefined || job.failures >= earlier) return false
  // A job that was read after the claim counts that claim too.
  const crashes = job.claims - (job.fence === lease.fence ? 1 : 0)
  if (crashes >= earlier) return true
  try {
    const history = await jobs.history(lease.id)
    return history.length > 0 && !wasGivenBack(history, earlier)
  } catch {
    return false
  }
}
