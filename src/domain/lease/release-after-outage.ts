/**
 * Release after outage: gives a lease back after an outage of the store.
 *
 * A lease that only runs out holds up its operation until then, and counts as a crash.
 *
 * @module
 */

import type { JobStore, Lease, Release } from '../../contracts/store/job/job-store.ts'
import { isOnceError } from '../../shared/errors.ts'
import { backoffMs } from '../../shared/waiting.ts'
import type { HeldLease } from './lease.ts'

const RELEASE_PAUSE = { minMs: 100, maxMs: 1_000 }
const DUE_IN_MS = 1_000

export function isOutage(error: unknown): boolean {
  return isOnceError(error) && error.retryable
}

/** The release of an attempt that an outage has ended. It does not count as a failure. */
export function afterOutage(reason: string): Release {
  return { state: 'processing', dueInMs: DUE_IN_MS, failed: false, reason }
}

/** Tries until the store answers or the lease is over. Never rejects; the caller has reported the outage. */
export async function releaseLate(
  jobs: Pick<JobStore<unknown>, 'release'>,
  held: HeldLease,
  release: Release,
  lease: Lease = held.afterSteps,
): Promise<void> {
  for (let tries = 1; !held.isOver && !held.isEnding; tries++) {
    // No caller waits, so this must not keep the process alive.
    await new Promise((resolve) => setTimeout(resolve, backoffMs(tries, RELEASE_PAUSE)).unref())
    try {
      if ((await jobs.release(lease, release)) !== 'unresolved') return
    } catch (error) {
      if (!isOutage(error)) return
    }
  }
}
