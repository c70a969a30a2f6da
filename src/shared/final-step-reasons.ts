/**
 * The stored reasons of an operation that is parked in place of its compensation (../domain/job/owner/point-of-no-return.ts).
 *
 * @module
 */

export const AFTER_FINAL_STEP = 'it was rejected after a final step, so nothing is compensated'
export const AFTER_FINAL_CHILD = 'a child has a final step that is done or in doubt, so nothing is compensated'
export const AFTER_LOST_COMMITS = 'it may have taken a final step in lost commits, so nothing is compensated yet'

export function isFinalStepReason(reason: string | null | undefined): boolean {
  return [AFTER_FINAL_STEP, AFTER_FINAL_CHILD].some((own) => reason?.endsWith(own))
}

export function isLostCommitsReason(reason: string | null | undefined): boolean {
  return reason?.includes(AFTER_LOST_COMMITS) === true
}
