/**
 * Settlement: which signals of a refund job (./refund-signals.ts) its steps have answered. The others stay listed for a person. Pure.
 *
 * @module
 */

import { type Direction, type Movement, returnsMoney } from './direction.ts'
import type { Money } from './facts.ts'
import { type Paid, UNDONE_CALL, UNUSED_PAYMENT } from './refund-signals.ts'

interface EndedStep {
  readonly isCall: boolean
  readonly end: 'done' | 'failed' | 'unsure'
  readonly money: Money | undefined
  readonly movement: Movement
}

/**
 * A job that has only looked answers the `undo` of a call that may have moved no money. Any other payment needs a refund.
 *
 * @returns The signals that may be settled, each with the test of its value.
 */
export function settledBy(
  ended: readonly EndedStep[],
  isUnpaid = false,
): ReadonlyMap<string, (value: Paid) => boolean> {
  const settled = new Map<string, (value: Paid) => boolean>()
  const made = refundsAmong(ended, undefined)
  if (made === undefined) return settled
  // A job without calls is trusted to have refunded in another way, unless it says that nothing was paid.
  const isTrusted = !isUnpaid && !ended.some(({ isCall }) => isCall)
  settled.set(UNDONE_CALL, ({ paid, moved }) => {
    const own = refundsAmong(ended, moved)
    return own !== undefined && (own.length > 0 || isTrusted || moved === undefined) && !isTooLittle(own, paid)
  })
  const hasRefunded = made.length > 0 || isTrusted
  if (hasRefunded) settled.set(UNUSED_PAYMENT, () => true)
  return settled
}

/** The calls that have returned the money. Undefined if the handler has caught a failure, which would hide the debt. */
function refundsAmong(ended: readonly EndedStep[], moved: Direction | undefined): EndedStep[] | undefined {
  const hasFailed = ({ end }: EndedStep) => end !== 'done'
  // An undeclared call may be the refund, so its refusal counts. Only a later refund makes up for a refused one.
  const tried = ended.filter(
    (step) => returnsMoney(step.movement, moved) || (step.movement.isUndeclared && hasFailed(step)),
  )
  // A transaction has no facts, and may credit a wallet.
  const last = tried.at(-1) ?? ended.find((step) => !step.isCall && hasFailed(step))
  return last !== undefined && hasFailed(last) ? undefined : tried.filter((step) => !hasFailed(step))
}

/** Amounts are compared only if every refund states one in the payment's currency. */
function isTooLittle(refunds: readonly EndedStep[], paid: Money | undefined): boolean {
  if (paid === undefined || refunds.length === 0 || refunds.some(({ money }) => money?.currency !== paid.currency))
    return false
  return refunds.reduce((sum, { money }) => sum + (money?.amount ?? 0), 0) < paid.amount
}
