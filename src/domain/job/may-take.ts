/**
 * Whether a caller may take over an unfinished operation. Pure: no clock, no I/O. The store checks the lease again when it writes.
 *
 * @module
 */

import type { JobRecord } from '../../contracts/store/job.ts'

export type TakeDecision =
  | { readonly kind: 'take' | 'parked' | 'unknown' | 'otherKind' | 'otherVersion' }
  | { readonly kind: 'busy'; readonly retryAfterMs: number }

export function mayTake(
  job: Pick<JobRecord, 'state' | 'kind' | 'version' | 'fence' | 'leaseLeftMs' | 'dueInMs'>,
  caller: Pick<JobRecord, 'kind' | 'version'>,
): TakeDecision {
  if (job.state === 'parked') return { kind: 'parked' }
  if (job.leaseLeftMs !== null) return { kind: 'busy', retryAfterMs: job.leaseLeftMs }
  if (job.kind !== caller.kind) return { kind: 'otherKind' }
  // Only a caller can resume a closure, so a closure has no due time to respect.
  if (job.kind !== null) {
    // A repeat may start a delayed job early, but must not shorten a backoff that a provider may have asked for.
    const backoffMs = job.fence > 0n ? (job.dueInMs ?? 0) : 0
    if (job.state === 'unknown' && (backoffMs > 0 || job.dueInMs === null)) return { kind: 'unknown' }
    if (backoffMs > 0) return { kind: 'busy', retryAfterMs: backoffMs }
  }
  return { kind: job.version === caller.version ? 'take' : 'otherVersion' }
}
