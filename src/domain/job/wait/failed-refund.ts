/**
 * `refund.failed`: a webhook's report that a refund of this kind has failed.
 *
 * @module
 */

import { inOwnWords } from '../../../shared/error-name.ts'
import { Lazy } from '../../../shared/lazy.ts'
import { identify } from '../../operation/identity.ts'
import { joinedWrite } from '../../operation/joined-write.ts'
import { paymentIdIn } from '../../payment/refund-signals.ts'
import type { Receiving } from './receivers.ts'

const act = /* @__PURE__ */ new Lazy(() => import('../../act/failed-refund.ts'))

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
    const refund = { kind, id: identify(scope, key).id, refundId, ring }
    return async (tx?: Tx) => await (await act.get()).listFailedRefund(engine.store.jobs, refund, tx)
  }
  return { failed: (payment, refundId) => joinedWrite(engine, name, () => writerOf(payment, refundId)) }
}
