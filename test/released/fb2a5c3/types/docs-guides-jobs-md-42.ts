
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
declare const sendInvoice: (op: import('effectively-once').LiveOp<pg.PoolClient>) => Promise<void>, checkOut: (op: import('effectively-once').LiveOp<pg.PoolClient>) => Promise<void>
type User = { id: number; company: string }
declare const user: User, sendMail: (user: User) => Promise<void>, handler: (op: import('effectively-once').LiveOp<pg.PoolClient>) => Promise<void>
const report = once.define('report.make', { key: ({ month }: { month: string; rows: number }) => month, handler })
{
await report.add({ month: '2026-12', rows: 5 }, { delayMs: 3_600_000 })
}

export {}
