
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { z } from 'zod'
type Handler = (op: import('effectively-once').LiveOp<pg.PoolClient>) => Promise<void>
type User = { id: number; company: string }
type Question = { id: string; tokens: number }
type Order = { id: string; isExpress: boolean }
type Cart = { id: string }
declare const handler: Handler, sendReceipt: Handler, remind: Handler
declare const key: (question: Question) => string
declare const sendInvoice: (op: unknown, cents: number) => Promise<void>

{
once.define('invoice.send', { handler, limit: { perSecond: 25, concurrency: 10 } })
}

export {}
