
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
declare const createCharge: (request: object) => Promise<{ id: string; status: string }>
declare const key: Uint8Array, handler: (op: import('effectively-once').LiveOp<pg.PoolClient>) => Promise<void>
{
const encryption = { current: '2026-12', keys: { '2026-12': key } }
once.define('invoice.pay', { encryption, handler })
}

export {}
