/**
 * The stored reason of a refund job that is parked because a job of another kind has claimed its payment (./refund-claim.ts).
 *
 * @module
 */

export function secondRefundReason(firstKind: string): string {
  return `a job of ${firstKind} has this payment too, and may have refunded it`
}

export function isSecondRefundReason(reason: string | null): boolean {
  return /^a job of .+ has this payment too/.test(reason ?? '')
}
