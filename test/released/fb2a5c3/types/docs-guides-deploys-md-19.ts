
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
declare const handler: (op: import('effectively-once').LiveOp<pg.PoolClient>) => Promise<void>, former: (op: import('effectively-once').LiveOp<pg.PoolClient>) => Promise<void>
{
once.define('invoice', { version: 2, handler, earlier: { 1: former } })
}

export {}
