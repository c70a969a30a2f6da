/**
 * Which failed attempts count towards `failuresMax`. Pure.
 *
 * A finished step excuses the failures before it. Of the waits for a provider only the first counts, and that one keeps the job
 * listed as failing in every release.
 *
 * @module
 */

import type { Excused, JobRecord, Lease, Release } from '../../../contracts/store/job/job-store.ts'
import type { LeaseSettings } from '../options.ts'

/** Half of a day, which is a common lifetime of a provider's key, so that a person has time to redrive. */
export const WAIT_MAX_MS: number = 12 * 3_600_000
const PAUSES_MAX = 2
const NONE: Excused = { attempts: 0, waitedMs: null }

type Count = NonNullable<Release['count']>

/** The acts that give a fresh budget reset only `failures`, in every release. */
export function excusedOf(job: JobRecord | undefined): Excused {
  return job === undefined || job.failures === 0 ? NONE : (job.excused ?? NONE)
}

/** Counts failures and crashes. A worker reads its job after the claim, and a caller before it. */
export function attemptNumber(job: JobRecord | undefined, { fence }: Lease): number {
  if (job === undefined) return 1
  return 1 + job.failures + excusedOf(job).attempts + Math.max(0, job.fence === fence ? job.claims - 1 : job.claims)
}

/** @param tookMs - The time since `job` was read. */
export function countAfterFailure(
  job: JobRecord | undefined,
  hasAdvanced: boolean,
  isWait: boolean,
  tookMs: number,
): Count {
  const before = job?.failures ?? 0
  const { attempts, waitedMs } = excusedOf(job)
  const begun = isWait ? 0 : null
  if (hasAdvanced) return { failures: 1, excused: { attempts: attempts + before, waitedMs: begun } }
  if (!isWait || waitedMs === null) return { failures: before + 1, excused: { attempts, waitedMs: begun } }
  return { failures: before, excused: { attempts: attempts + 1, waitedMs: Math.round(waitedMs + tookMs) } }
}

/** For an attempt that has not failed. One failure stays, because the excused attempts would be void without it. */
export function countAfterProgress(job: JobRecord | undefined): Count | undefined {
  if (job === undefined || job.failures === 0) return undefined
  return { failures: 1, excused: { attempts: excusedOf(job).attempts + job.failures - 1, waitedMs: null } }
}

/** Undefined if freeing the slot would park the job: its calls then use all of their `patienceMs`. */
export function pausesInSlot(job: JobRecord | undefined, { failuresMax }: LeaseSettings): number | undefined {
  if (excusedOf(job).waitedMs !== null) return 0
  return (job?.failures ?? 0) + 1 < failuresMax ? PAUSES_MAX : undefined
}
