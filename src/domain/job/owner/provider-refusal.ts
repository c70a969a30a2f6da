/**
 * Provider refusal: whether a provider's refusal that the handler did not catch parks its operation, or lists it. Pure.
 *
 * @module
 */

import type { RefusedListing } from '../../../contracts/store/effect/refused-work.ts'
import type { JobRecord, Release } from '../../../contracts/store/job/job-store.ts'
import { givenUpReason } from '../../../shared/call-reasons.ts'
import { stored } from '../../../shared/error-name.ts'
import { refusedReason } from '../../../shared/refused-reason.ts'
import { compensatedFailureReason } from '../../../shared/rethrown-failure-reasons.ts'
import { EffectRefused, storedNameOf } from '../../effect/refused-error.ts'
import type { HeldLease } from '../../lease/lease.ts'
import { isDecline } from '../../payment/decline.ts'
import { statusAndCodes } from '../../provider/failure-text.ts'
import { isCancelled } from '../../stored/cancel-flag.ts'
import { isAcceptedJob } from '../naming/accepted-by-route.ts'
import type { LeaseSettings } from '../options.ts'
import type { OpRun } from '../step/op-run.ts'
import type { Judgement } from './uncompensated-steps.ts'

type Run = Pick<OpRun<unknown>, 'finished' | 'children' | 'history' | 'uncaught' | 'waits'>

/** A declined payment needs no person, but a refund that gets a 402 is still owed. */
export function isDeclinedPayment(error: EffectRefused, { isRefund }: LeaseSettings): boolean {
  return isRefund !== true && isDecline(error)
}

/**
 * A handler that has taken a step in its `catch` has built on the refusal, so that call cannot succeed any more. A runner's job
 * parks even then, because only a rejected job of a kind is listed. So does a given-up call, which is no reason to undo anything.
 */
export function parksHandler(error: EffectRefused, { history }: Run, settings: LeaseSettings): boolean {
  if (error.isGivenUp) return true
  const parks = settings.whenRefused === 'park' && !isDeclinedPayment(error, settings)
  return parks && (settings.kind === undefined || !history.isOrdered || history.lastStarted === storedNameOf(error))
}

/** Further attempts would only replay the refusal. A refusal never parks a finishing job, because that would lock its caller out. */
export function releaseAfterRefusal(error: EffectRefused, settings: LeaseSettings, held: HeldLease): Release {
  const own = error.isGivenUp ? givenUpReason(storedNameOf(error), error.refusal.codes[1]) : reasonOf(error, settings)
  const { compensatedFailure } = held.notes
  const reason = compensatedFailure === undefined ? own : stored(compensatedFailureReason(compensatedFailure, own))
  const state = settings.finishes === true && !error.isGivenUp ? 'processing' : 'parked'
  return { state, dueInMs: null, failed: true, reason }
}

/** The entry for a job that a worker rejects; undefined if it needs no person. */
export function listingOf(
  { cause, isUndone }: Judgement,
  { finished, children, uncaught, waits }: Run,
  job: JobRecord,
  settings: LeaseSettings,
): RefusedListing | undefined {
  if (cause !== 'refused' || isCancelled(job)) return undefined
  const reason = uncaught instanceof EffectRefused ? reasonOf(uncaught, settings) : 'EffectRefused'
  // For a key of the application, a new run would get the first charge again, although that is refunded.
  const hasSpentKey = finished.ended.some(({ end, hasCustomKey }) => hasCustomKey && end === 'done')
  // The signals of its key would still go to the first run.
  const hasWaited = waits?.hasAwaitedSignal === true || settings.refunds !== undefined
  if (!isUndone || hasSpentKey || hasWaited || children.length > 0 || settings.finishes === true)
    return { state: 'half-done', reason }
  return { state: isAcceptedJob((JSON.parse(job.scope) as string[]).at(-1)) ? 'read' : 'unread', reason }
}

/** Processes without the keys have to recognise the reason, so with encryption it leaves out the provider's codes. */
function reasonOf(error: EffectRefused, { encryption }: LeaseSettings): string {
  const { status, codes } = error.refusal
  return stored(refusedReason(storedNameOf(error), statusAndCodes(status, encryption === undefined ? codes : [])))
}
