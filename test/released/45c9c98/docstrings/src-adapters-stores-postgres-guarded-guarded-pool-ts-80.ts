
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { guardedPool, outside, postgres } from 'effectively-once/postgres'
declare const connectionString: string, email: string
const pool = guardedPool(new pg.Pool({ connectionString }))
await outside(() => pool.query('insert into failed_logins (email) values ($1)', [email]))

export {}
