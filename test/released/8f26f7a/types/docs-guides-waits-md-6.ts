
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { rejected, type SignalName } from 'effectively-once'
declare const DAY: number, scope: string, key: string, id: string
declare const startRefund: (id: string) => Promise<void>, ship: () => Promise<void>
{
const PAID: SignalName<{ id: string }> = 'paid' // types the value on both sides

const checkout = once.define('checkout', {
  async handler(op) {
    const paid = await op.waitFor(PAID, { timeoutMs: 3 * DAY })
    if (paid.timedOut) return rejected({ code: 'UNPAID' })
    op.onRejected('refund', () => op.transaction('refund', () => startRefund(paid.value.id)))
    await op.sleep('cooling-off', DAY)
    return await op.transaction('ship', ship)
  },
})

// In the webhook's handler. Both calls commit with the event's id.
const answer = await checkout.signal({ scope, key }, PAID, { id })
if (answer === 'timedOut' || answer === 'ended' || answer === 'other') await startRefund(id)
if (answer === 'notFound' || answer === 'disputed' || answer === 'succeeded') throw new Error(answer)
}

export {}
