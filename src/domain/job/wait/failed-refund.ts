/**
 * `refund.failed`: a webhook's report that a refund of this kind has failed.
 *
 * @module
 */

import { inOwnWords } from '../../../shared/error-name.ts'
import { listFailedRefund } from '../../act/failed-refund.ts'
import { identify } from '../../operation/identity.ts'
import { joinedWrite } from '../../operation/joined-write.ts'
import { paymentIdIn } from '../../payment/refund-signals.ts'
import { hashOf } from '../../stored/call-hashes.ts'
import type { Receiving } from './receivers.ts'

export interface FailedRefunds<Payment> {
  /**
   * Reports that a refund which the provider had accepted has failed, as when a bank returns it. The refund is listed for a person,
   * and no longer counts in the answer about its order's money. Inside a guarded transaction it commits with that transaction.
   *
   * @param refundId - The `id` in the result of the job's call.
   * @throws {Error} The payment's job has stored no such call. Let the provider repeat its webhook.
   */
  failed(payment: Payment, refundId: string | number): Promise<void>
}

export function failedRefundsOf<Tx>({ engine, kind, naming, ring }: Receiving<Tx>): FailedRefunds<unknown> {
  const name = `${kind}.failed`
  const writerOf = (payment: unknown, given: unknown) => {
    const refundId = paymentIdIn({ id: given })
    if (paymentIdIn(payment) === undefined || refundId === undefined)
      throw inOwnWords(new TypeError(`${name} takes the payment as { id }, and the id of its refund`))
    const { scope, key } = naming.ofPayload(payment)
    const hashes = [undefined, ...(ring?.keys.values() ?? [])].map((secret) => hashOf(refundId, secret))
    return async (tx?: Tx) => {
      const answer = await listFailedRefund(engine.store.jobs, identify(scope, key).id, hashes, tx)
      if (answer === 'listed') return
      const advice = 'It may still be running. If the refund was made elsewhere, pay the customer in another way'
      throw inOwnWords(new Error(`The job "${kind}" has not stored this failed refund (${answer}). ${advice}`))
    }
  }
  return { failed: (payment, refundId) => joinedWrite(engine, name, () => writerOf(payment, refundId)) }
}
