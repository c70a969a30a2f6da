
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
const handle = async () => {}
{
await once.work({ forMs: 50_000, listeners: { sales: { topics: ['order.created.v1'], handle } } })
}

export {}
