/**
 * The stored reason of an operation that is parked because its handler has caught the failure of a step, moved money, and thrown that
 * failure again (../domain/job/step/failures.ts). It names only a step, so it is never encrypted.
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
