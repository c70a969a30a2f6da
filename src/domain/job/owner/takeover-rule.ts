/**
 * Whether a caller may take over an unfinished operation. Pure: no clock, no I/O. The store checks the lease again when it writes.
 *
 * @module
 */

import type { JobRecord } from '../../../contracts/store/job/job-store.ts'
import { finisherOf } from '../../operation/unfinished-request-data.ts'

/** A signal or a cancel can end a wait at any time, so its deadline is no time for a retry. */
export const WAIT_RETRY_MS = 5_000

export type TakeDecision =
  | { readonly kind: 'take' | 'parked' | 'unknown' | 'otherKind' | 'otherVersion' }
  | { readonly kind: 'busy'; readonly retryAfterMs: number }

export function mayTake(
  job: Pick<JobRecord, 'state' | 'kind' | 'version' | 'fence' | 'leaseLeftMs' | 'dueInMs'> & {
    readonly wait?: unknown
  },
  caller: Pick<JobRecord, 'kind' | 'version'> & { readonly versions?: readonly number[] | undefined },
): TakeDecision {
  if (job.state === 'parked') return { kind: 'parked' }
  if (job.leaseLeftMs !== null) return { kind: 'busy', retryAfterMs: job.leaseLeftMs }
  if (ownKind(job) !== ownKind(caller)) return { kind: 'otherKind' }
  // The caller of a closure has no due time to respect.
  if (ownKind(job) !== null) {
    // A repeat may start a delayed job early, but must not shorten a backoff that a provider may have asked for.
    const backoffMs = job.fence > 0n ? (job.dueInMs ?? 0) : 0
    if (job.state === 'unknown' && (backoffMs > 0 || job.dueInMs === null)) return { kind: 'unknown' }
    if (backoffMs > 0) return { kind: 'busy', retryAfterMs: job.wait ? Math.min(backoffMs, WAIT_RETRY_MS) : backoffMs }
  }
  const versions = caller.versions ?? [caller.version]
  return { kind: versions.includes(Math.abs(job.version)) ? 'take' : 'otherVersion' }
}

/** For its caller an operation stays a closure, whichever job may finish it. */
function ownKind({ kind }: Pick<JobRecord, 'kind'>): string | null {
  return finisherOf(kind) === undefined ? kind : null
}
