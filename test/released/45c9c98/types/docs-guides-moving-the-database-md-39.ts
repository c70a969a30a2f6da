import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
import pg from 'pg'

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL })
export const once = createOnce({ store: postgres(pool, { environment: process.env.APP_ENV ?? 'development' }) })

export {}
