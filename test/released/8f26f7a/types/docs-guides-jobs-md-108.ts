
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
declare const handlerOfVersion2: (op: import('effectively-once').LiveOp<pg.PoolClient>) => Promise<void>, handlerOfVersion1: (op: import('effectively-once').LiveOp<pg.PoolClient>) => Promise<void>
declare const sendInvoice: (op: import('effectively-once').LiveOp<pg.PoolClient>) => Promise<void>, checkOut: (op: import('effectively-once').LiveOp<pg.PoolClient>) => Promise<void>
const report = once.define('report.make', { handler: handlerOfVersion2 })
{
const answer = await report.cancel({ scope: 'acme', key: '2026-12' })
}

export {}
