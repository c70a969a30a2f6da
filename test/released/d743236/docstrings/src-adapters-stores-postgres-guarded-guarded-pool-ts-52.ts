
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { guardedPool, postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = guardedPool(new pg.Pool({ connectionString }))
const once = createOnce({ store: postgres(pool) })

export {}
