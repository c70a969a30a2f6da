
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
declare const tx: pg.PoolClient, id: number
const index = once.define('index', { handler: async (_op, _payload: { id: number }) => {} })
{
const job = { scope: 'acme', key: `customer:${id}`, payload: { id } }
await index.startIn(tx, job, { whenExists: 'latest' })
}

export {}
