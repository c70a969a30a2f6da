
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
type Handler = (op: import('effectively-once').LiveOp<pg.PoolClient>) => Promise<void>
declare const handler: Handler, former: Handler

{
once.define('invoice', { version: 2, handler, earlier: { 1: former } })
}

export {}
