/**
 * Repaid: a payment with an `undo`, whose whole amount its operation has returned by other calls. Pure.
 *
 * Those calls do not say which payment they return. So the `undo` lists the payment for a person instead of refunding it again.
 *
 * @module
 */

import { type Movement, returnsMoney } from './direction.ts'
import type { Money } from './facts.ts'

/** The stored result of such an `undo`, and the cause under which its call is listed. */
export const REPAID = 'repaid'

interface Call {
  readonly end: string
  readonly movement: Movement
  readonly money: Money | undefined
}

/** Without both amounts, a refund counts as a full one. */
export function isRepaid({ movement: { direction }, money: paid }: Call, later: readonly Call[]): boolean {
  const refunds = later.filter(({ end, movement }) => end === 'done' && returnsMoney(movement, direction))
  if (paid === undefined || refunds.some(({ money }) => money === undefined)) return refunds.length > 0
  const amounts = refunds.map(({ money }) => (money?.currency === paid.currency ? money.amount : 0))
  return refunds.length > 0 && amounts.reduce((sum, amount) => sum + amount) >= paid.amount
}
