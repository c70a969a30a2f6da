/**
 * Paid attempts: the bound on the attempts of an `at-least-once` call that have probably taken effect, and brought no result.
 *
 * Nothing is stored before such a call, so the count is in the reason with which each owner gives the operation back. The next owner
 * finds it in the history, behind any number of other failures, stops and crashes.
 *
 * @module
 */

import type { JobStore } from '../../../contracts/store/job/job-store.ts'
import { type PaidAttempts, paidCountIn } from '../../../shared/call-reasons.ts'
import { hasReason } from '../../../shared/error-subtype.ts'
import { nextTurn } from '../../../shared/fake-timer-safe-waits.ts'
import type { HeldLease } from '../../lease/lease.ts'
import { WAIT_MAX_MS } from './failure-count.ts'

export const PAID_ATTEMPTS_MAX = 8
const GROWTH = 5

/** The count since the last redrive; of parallel calls, the highest. Undefined if this owner has made no such attempt. */
export async function paidAttemptsOf(
  held: HeldLease,
  jobs: Pick<JobStore<unknown>, 'history'>,
): Promise<PaidAttempts | undefined> {
  // The handler's time limit ends the attempt a moment before the call that it has aborted.
  if (hasReason(held.stopped, 'timedOut')) await nextTurn()
  if (held.notes.paid === undefined) return undefined
  const history = held.lease.fence === 1n ? [] : await jobs.history(held.lease.id).catch(() => [])
  const recent = history.slice(history.findLastIndex(({ event }) => event === 'redriven') + 1)
  const before = (name: string) => recent.reduce((count, { detail }) => paidCountIn(detail, name) ?? count, 0)
  return held.notes.paid
    .map((own) => ({ ...own, count: own.count + before(own.name) }))
    .reduce((most, one) => (one.count > most.count ? one : most))
}

/** From two seconds to ten hours. The pauses add up to the longest wait for a provider, which may only hang. */
export function pauseAfterPaid({ count }: PaidAttempts): number {
  return Math.round((WAIT_MAX_MS * (GROWTH - 1)) / GROWTH ** (PAID_ATTEMPTS_MAX - count))
}
