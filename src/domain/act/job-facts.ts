/**
 * Job facts: the questions that several acts ask of a view.
 *
 * @module
 */

import type { Write } from '../../contracts/store/job/job-changes.ts'
import type { JobView, StepView, View } from '../../contracts/store/job/job-view.ts'
import { FINISHING } from '../../contracts/store/job/limits.ts'
import { WAIT_VERSION } from '../../contracts/store/job/signal.ts'
import { ENCRYPTED, REJECTION_STEP } from '../../contracts/store/job/step-formats.ts'
import { isCancelled } from '../stored/cancel-flag.ts'
import { DETAIL_CHARS_MAX } from '../stored/failure-text.ts'
import { FINAL_MARK } from '../stored/marks.ts'

export const DUE_NOW: Write = { do: 'makeDue', delayMs: 0 }
export const FRESH_BUDGET = { claims: 0, failures: 0 } as const

/** The history keeps only the start of a free text, such as a person's reason. */
export function asDetail(text: string): string {
  return text.slice(0, DETAIL_CHARS_MAX)
}

/** The job of the query, unless it has expired. */
export function liveJob({ jobs: [job] }: View): JobView | undefined {
  return job?.isExpired === false ? job : undefined
}

/** False for a route's request, also if a job finishes it, and for `once.run` and `once.transaction`. */
export function isOfDefinedKind(job: JobView | undefined): job is JobView & { readonly kind: string } {
  return job?.kind?.startsWith(FINISHING) === false
}

/** Also with an outcome that can still be undone. */
export function hasOutcome({ state }: JobView): boolean {
  return state === 'succeeded' || state === 'rejected'
}

export function stepOf(job: JobView | undefined, name: string): StepView | undefined {
  return job?.steps.find((step) => step.name === name)
}

/** Whether this step is stored as the deadline or the time-out of a wait. */
export function hasWait(job: JobView | undefined, name: string): boolean {
  const version = stepOf(job, name)?.resultVersion
  return version === WAIT_VERSION || version === WAIT_VERSION + ENCRYPTED
}

/** It is to be compensated, so it can neither succeed nor be replaced. The query must name `REJECTION_STEP`. */
export function isRejecting(job: JobView): boolean {
  return isCancelled(job) || stepOf(job, REJECTION_STEP) !== undefined
}

/** The same, but not after a cancel that a final step may void. The query must also name `FINAL_MARK`. */
export function isSurelyRejecting(job: JobView): boolean {
  return isSurelyCancelled(job) || stepOf(job, REJECTION_STEP) !== undefined
}

export function isSurelyCancelled(job: JobView): boolean {
  return isCancelled(job) && stepOf(job, FINAL_MARK) === undefined
}

/** Only a replay of its handler can show that such a job has no compensation. */
export function mayCompensate({ mayHaveSteps, compensatesEarly }: JobView): boolean {
  return mayHaveSteps || compensatesEarly
}
