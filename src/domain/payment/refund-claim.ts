/**
 * Refund claim: which refund kind may refund a payment of one paying job.
 *
 * A kind has one job for each payment, but a renamed or a second kind has another. The sender of a late payment cannot store anything
 * with a payer that has ended. So before each step the refund jobs themselves race for an operation, whose outcome names the first kind.
 *
 * @module
 */

import { hash } from '../../shared/crypto.ts'
import { GivenBack } from '../lease/release-without-failure.ts'
import type { Engine } from '../operation/engine.ts'
import { runTransaction } from '../operation/retry-loop.ts'
import { secondRefundReason } from './second-refund-reason.ts'

/** A new step of the job that refunds the payment `id` of the operation with the mark `payer`. */
export interface RefundStep {
  readonly payer: string
  readonly id: string
  /** `add`: the application has started the job in a transaction. `undo`: that of a call has reached it. */
  readonly askedBy: 'add' | 'undo' | 'delivery'
  readonly movesMoney: boolean
}

const SCOPE = 'effectively-once:refund'

/** The returned function parks the job of a second kind. Only a person can tell whether the first one has refunded. */
export function refundClaims<Tx>(
  engine: Engine<Tx>,
  kind: string,
  retentionMs: number,
): (step: RefundStep) => Promise<void> {
  return async ({ payer, id, askedBy, movesMoney }) => {
    const claim = async (what: 'step' | 'money') => {
      const operation = { scope: SCOPE, key: `${what}:${hash('sha256', `${payer} ${id}`, 'hex')}`, payload: null }
      const options = { retentionMs, whenInProgress: 'wait' } as const
      return (await runTransaction(engine, operation, () => ({ kind, askedBy }), options)).value as Claim
    }
    const first = await claim('step')
    // A hotel room and a flight may have the same id, and one payment may be both voided and refunded.
    if (first.kind !== kind && (first.askedBy === 'delivery' || askedBy === 'delivery')) throw secondKind(first)
    if (!movesMoney) return
    const paying = await claim('money')
    // The application may name both refunds of an order after that order.
    if (paying.kind !== kind && !(paying.askedBy === 'add' && askedBy === 'add')) throw secondKind(paying)
  }
}

interface Claim {
  readonly kind: string
  readonly askedBy: RefundStep['askedBy']
}

function secondKind({ kind }: Claim): GivenBack {
  const reason = secondRefundReason(kind)
  return new GivenBack('parked', reason, `${reason}. Check the payment at the provider, then cancel this job`)
}
