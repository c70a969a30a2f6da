
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { type KeyedKind, type LiveOp, type RefundKind, rejected, type SignalName } from 'effectively-once'
declare const DAY: number, op: LiveOp<unknown>
declare const refund: RefundKind, ship: () => Promise<void>, recall: () => Promise<void>
declare const trialEndsAt: string, reminder: KeyedKind<unknown, { expense: string; days: number }, null>

{
const checkout = once.define('checkout', {
  key: (order: string) => order,
  whenUnused: { paid: refund },
  async handler(op) {
    const paid = await op.waitFor('paid', { timeoutMs: 3 * DAY })
    if (paid.timedOut) return rejected({ code: 'UNPAID' })
    await op.sleep('cooling-off', DAY)
    await op.transaction('ship', ship, { undo: recall }) // a cancel may come after the last step
  },
})

// In a webhook's handler, this commits with the event's id.
const onPaid = (order: string, payment: string) => checkout.deliver(order, 'paid', payment)
}

export {}
