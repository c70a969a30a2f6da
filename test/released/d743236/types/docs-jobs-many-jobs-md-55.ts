
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { type LiveOp, rejected } from 'effectively-once'
type Trip = { id: string; shares: { card: string }[] }
declare const DAY: number, id: string, op: LiveOp<unknown>, sendMail: (month: string) => Promise<void>
declare const readExport: (id: string) => Promise<{ status: string; url: string }>
const charge = once.define('charge', { handler: async (_op, share: { card: string }) => ({ id: share.card }) })
const refund = once.defineRefund('refund', { handler: async () => {} })
const report = once.define('report', { key: (month: string) => month, handler: async () => {} })

{
const trip = once.define('trip.book', {
  key: ({ id }: Trip) => id,
  async handler(op, { shares }) {
    const jobs = await op.startChildren('shares', charge, shares, {
      undo: (_, payment) => refund.add({ id: payment.id }),
    })
    const all = await op.waitUntil('paid', () => charge.outcomes(jobs), { timeoutMs: DAY })
    const isPaid = !all.timedOut && all.value.every(({ state }) => state === 'succeeded')
    return isPaid ? 'booked' : rejected({ code: 'UNPAID' })
  },
})
}

export {}
