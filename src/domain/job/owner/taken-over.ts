/**
 * Taken over: whether a claim follows an ended lease, and not an attempt that gave the operation back.
 *
 * @module
 */

import type { JobEvent, JobStore } from '../../../contracts/store/job.ts'
import type { Claimed } from './attempt.ts'

const GIVEN_BACK: ReadonlySet<JobEvent['event']> = new Set(['released', 'failed', 'unknown', 'parked'])

/** Never rejects. It reads the history only if earlier attempts have ended in both ways, because counts have no order. */
export async function followsEndedLease(
  jobs: Pick<JobStore<unknown>, 'history'>,
  { job, lease }: Pick<Claimed, 'job' | 'lease'>,
): Promise<boolean> {
  // A job that was read after the claim counts that claim too.
  const crashes = job === undefined ? 0 : job.claims - (job.fence === lease.fence ? 1 : 0)
  const earlier = lease.fence - 1n
  if (crashes <= 0) return false
  if (crashes >= earlier) return true
  try {
    const history = await jobs.history(lease.id)
    return history.length > 0 && !history.some(({ event, fence }) => fence === earlier && GIVEN_BACK.has(event))
  } catch {
    return false
  }
}
