import { createOnce } from 'effectively-once'
import { guardedPool, joinPool, postgres } from 'effectively-once/postgres'
import pg from 'pg'

const pool = guardedPool(new pg.Pool({ connectionString: process.env.DATABASE_URL }))
const once = createOnce({ store: postgres(pool) })

export {}
