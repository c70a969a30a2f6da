
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { outside } from 'effectively-once/postgres'
declare const reason: string
{
await outside(() => pool.query('insert into failed_payments (reason) values ($1)', [reason]))
}

export {}
