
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
const file = await op.waitUntil(
  'exported',
  async () => {
    const { status, url } = await readExport(id)
    return status !== 'running' && { status, url }
  },
  { timeoutMs: DAY, everyMs: 60_000 },
)
}

export {}
