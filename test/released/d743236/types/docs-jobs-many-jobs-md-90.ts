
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
const announce = once.define('report.announce', {
  key: (month: string) => month,
  async handler(op, month) {
    const made = await op.waitUntil('made', () => report.outcomes([report.job(month)]), { timeoutMs: DAY })
    if (made.timedOut || made.value[0]?.state !== 'succeeded') return rejected({ code: 'NO_REPORT' })
    return await sendMail(month) // must throw if it fails; a crash may repeat it
  },
})
}

export {}
