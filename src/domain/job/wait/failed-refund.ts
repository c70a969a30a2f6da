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
import type { FailedRefunds } from '../step/refund-job.ts'
import type { Receiving } from './receivers.ts'

const act = /* @__PURE__ */ new Lazy(() => import('../../act/failed-refund.ts'))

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
