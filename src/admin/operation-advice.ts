/**
 * Operation advice: the next steps for an unfinished operation. `list` prints the same ones with placeholders.
 *
 * @module
 */

import type { JobSummary } from '../contracts/store/job/job-store.ts'
import { EXPIRED } from '../domain/operation/expired/permit.ts'
import { isSecondRefundReason } from '../domain/payment/second-refund-reason.ts'
import { bareCallReason } from '../shared/call-reasons.ts'
import { ACT_FLAGS } from '../shared/cli-command.ts'
import { isFinalStepReason, isLostCommitsReason } from '../shared/final-step-reasons.ts'
import { refusedCallIn } from '../shared/refused-reason.ts'
import { compensatedFailureIn } from '../shared/rethrown-failure-reasons.ts'

/** A task for the reader, and the words after `effectively-once` that do it. */
export type Advice = readonly [task: string, ...commands: string[]]

export const act = (words: string): string => `${words} ${ACT_FLAGS}`

/** No process has the operation, and no worker would take it, even after a `resolve` or `redrive`. */
export function needsCaller(job: Pick<JobSummary, 'kind' | 'leaseLeftMs' | 'dueInMs'> & { state: string }): boolean {
  return job.leaseLeftMs === null && (job.kind === null || (job.state === 'processing' && job.dueInMs === null))
}

/** `whenExpired: 'keep'` has parked it. Nothing has failed, and it must not run before a person has checked it. */
export function isKept({ state, reason }: { readonly state: string; readonly reason: string | null }): boolean {
  return state === 'parked' && reason === EXPIRED
}

/** Stored reasons that are names of this package's internal errors. */
const REASONS: ReadonlyMap<string | null, string> = new Map([
  ['NotFinal', 'the handler threw or answered 5xx'],
  ['RequestRefused', 'the handler answered a 4xx that is not stored'],
  ['NotBegun', 'the request stored no call and no transaction'],
])

export function reasonText(reason: string | null): string | null {
  return REASONS.get(reason) ?? reason
}

export function refusedStep(id = 'ID'): Advice {
  return [
    'A provider has refused a call. Fix the cause, check that the customer has not paid in another way, and run the job again. If it is half done or no longer wanted, settle by hand what its compensation has not undone already, and close it',
    act(`redrive ${id}`),
    act(`account ${id}`),
  ]
}

export function resolveStep(id = 'ID', effect = 'NAME'): Advice {
  return [
    'Look up a call without a known result at the provider, then store its result. --not-applied allows a second call, so wait until the first can no longer arrive',
    act(`resolve ${id} --effect ${effect} --found JSON`),
    act(`resolve ${id} --effect ${effect} --not-applied`),
  ]
}

export const CANCELLED_STEP: Advice = [
  'A cancelled operation takes no new step. When it continues, it settles its open calls, compensates, and is rejected with CANCELLED. A final step that has taken effect prevents that',
]

export function redriveStep(id = 'ID'): Advice {
  return ['Fix the cause of a parked operation, then let it continue', act(`redrive ${id}`)]
}

export function isParkedByRefusal({ reason }: { readonly reason: string | null }): boolean {
  return refusedCallIn(reason) !== undefined
}

export const REFUSED_CALL_STEP: Advice = [
  'After EffectRefused a redrive sends the refused call again, so do not redrive if its work was done by hand. Cancel a refund job that you have settled at the provider',
]

export function isParkedByCall({ state, reason }: { readonly state: string; readonly reason: string | null }): boolean {
  return state === 'parked' && bareCallReason(reason) !== undefined
}

export const BOUNDED_CALL_STEP: Advice = [
  'A call that was given up, got no response or failed after a 2xx may have taken effect, and been billed. Check the provider, and timeoutMs and the code of the call. A redrive makes the call again, with all its attempts',
]

export function hasCompensatedFailure({ reason }: { readonly reason: string | null }): boolean {
  return compensatedFailureIn(reason) !== undefined
}

export const COMPENSATED_FAILURE_STEP: Advice = [
  'If a handler has changed something after the failure of a step, a redrive runs that step after its compensation, and does not take the compensation back. Look at the later steps first. If they gave back or released what the step needs, restore that by hand, or end the job with `resolve --not-applied`',
]

/** For operations with these reasons that are parked in place of their compensation. */
export function finalStepAdvice(reasons: readonly (string | null | undefined)[]): Advice[] {
  return [
    ...(reasons.some(isFinalStepReason) ? [NO_RETURN_STEP] : []),
    ...(reasons.some(isLostCommitsReason) ? [LOST_FINAL_STEP] : []),
  ]
}

const LOST_FINAL_STEP: Advice = [
  'Lost commits may hide a final step, such as a payout, so look for it at the provider. If it is not there, a redrive compensates. If it is, correct your books by hand, and end the operation with `resolve --found`',
]

const NO_RETURN_STEP: Advice = [
  'After a final step, also of a child, nothing is compensated. If you can fix the cause or settle the doubt of the child, redrive. Otherwise correct your books by hand, and end the operation with `resolve --found`, or with `resolve --not-applied --against-evidence`',
]

export function isSecondRefund({ state, reason }: { readonly state: string; readonly reason: string | null }): boolean {
  return state === 'parked' && isSecondRefundReason(reason)
}

export function secondRefundStep(id = 'ID'): Advice {
  return [
    'If a job of another kind has the payment too, a redrive only parks this refund job again. Check the payment at the provider, and refund only what the other job will not. Then cancel this job, and close its entry',
    act(`cancel ${id}`),
    act(`account ${id}`),
  ]
}

export function hasOtherCode({ reason }: { readonly reason: string | null }): boolean {
  return reason === 'STEP_CHANGED'
}

export function changedStep(id = 'ID'): Advice {
  return [
    'STEP_CHANGED needs the code that started the operation. It also occurs if the handler decides by a value that it reads outside a step. If a deploy has changed only a request, but not its amount or reference, accept the change. If it has changed the steps of a job, raise its version, give the former version both handlers, as in earlier: { 1: [handler, former] }, and redrive. Otherwise deploy the former code, or cancel',
    act(`redrive ${id} --accept-changed`),
    act(`cancel ${id}`),
  ]
}

export function expiredStep(id = 'ID'): Advice {
  return [
    'An expired key may be a repeat whose record is gone. Look in your own data, then let it run, or close it as done before',
    act(`redrive ${id}`),
    act(`resolve ${id} --found JSON`),
  ]
}

/** Only an operation that already has a finishing job is sure to have a stored payload. */
export function callerStep(jobs: readonly { readonly kind: string | null }[], id = 'ID'): Advice {
  return [
    'A request or once.run continues when its caller repeats it with the same key. If the caller does not, let a job finish it',
    act(`finish ${id} --job KIND${jobs.some(({ kind }) => kind === null) ? ' --payload JSON' : ''}`),
  ]
}
