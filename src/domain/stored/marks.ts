/**
 * Marks: memos that record a fact about how an operation may end.
 *
 * They hold no data of users, so they are never encrypted, and acts read them by name. Release 0.7.0 does not know their version, so its
 * workers give such an operation back before its handler starts.
 *
 * @module
 */

import type { NewStep } from '../../contracts/store/job/job-store.ts'
import { END_POSITION } from '../../contracts/store/job/signal.ts'

export const MARK_VERSION = 2_010

/** The job has used up its attempts, and is rejected as soon as a replay has settled its calls. */
export const EXHAUSTED_MARK = '#exhausted'

/** A final step has begun, whose name is the result. Only a replay of the handler can tell whether it has taken effect. */
export const FINAL_MARK = '#final'

/** A final step is done, so nothing may compensate. */
export const PASSED_MARK = '#passed'

/** A child, or a job below one, has begun a final step. */
export const BELOW_MARK = '#final-below'

/** A refund job has found that its payment was never made. */
export const UNPAID_MARK = '#unpaid'

export function markRow(name: string): NewStep {
  return { name, position: END_POSITION, type: 'memo', state: 'done', result: null, resultVersion: MARK_VERSION }
}

export function hasMark(steps: readonly { readonly name: string }[], mark: string): boolean {
  return steps.some(({ name }) => name === mark)
}
