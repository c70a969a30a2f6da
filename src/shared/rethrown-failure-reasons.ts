/**
 * The stored reasons of an operation that is parked because its handler has caught the failure of a step, changed something, and thrown
 * that failure again (../domain/job/step/failures.ts). They name only a step, so they are never encrypted.
 *
 * @module
 */

const START = 'it has moved money after the failure of step'
const REASON = /^(?:compensating: )?it has moved money after the failure of step "/

export function finalFailureReason(step: string): string {
  return `${START} "${step}"; return rejected() there instead of throwing, or cancel it`
}

export function isFinalFailureReason(reason: string | null | undefined): boolean {
  return REASON.test(reason ?? '')
}

const CHANGED = 'it has changed something after the failure of step'
const COMPENSATED = /(?:^|: |; )it has changed something after the failure of step "[\w.:/-]+"/

/** @param own - The reason of a call that has parked the operation. It comes first, because a redrive reads it. */
export function compensatedFailureReason(step: string, own?: string): string {
  return `${own === undefined ? '' : `${own}; `}${CHANGED} "${step}"`
}

/** The words of `compensatedFailureReason`, with their separator; undefined for another reason. */
export function compensatedFailureIn(reason: string | null | undefined): string | undefined {
  return COMPENSATED.exec(reason ?? '')?.[0]
}
