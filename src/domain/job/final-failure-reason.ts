/**
 * The stored reason of an operation that is parked because its handler has caught the failure of a step, moved money, and thrown that
 * failure again (./step/failures.ts).
 *
 * @module
 */

const START = 'it has moved money after the failure of step'

export function finalFailureReason(step: string): string {
  return `${START} "${step}"`
}

export function isFinalFailureReason(reason: string | null): boolean {
  return reason?.includes(START) === true
}
