
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { guardedPool, outside, postgres } from 'effectively-once/postgres'
declare const connectionString: string, email: string
const pool = guardedPool(new pg.Pool({ connectionString }))
const once = createOnce({ store: postgres(pool) })

export {}
