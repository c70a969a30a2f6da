/**
 * Unpaid: the result with which a refund job declares that there was nothing to refund.
 *
 * @module
 */

import { memberOf } from '../../shared/unknown-values.ts'

export interface Unpaid {
  readonly payment: 'unpaid'
}

/**
 * Return it from the handler of a refund kind if the payment was not made and no longer can be. Operators then read that its order was
 * not charged. If the payment was delivered all the same, it is listed for a person.
 */
export function unpaid(): Unpaid {
  return { payment: 'unpaid' }
}

export function isUnpaid(result: unknown): boolean {
  return memberOf(result, 'payment') === 'unpaid'
}
