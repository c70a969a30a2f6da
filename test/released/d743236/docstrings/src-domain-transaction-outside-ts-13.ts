
import pg from 'pg'
import { outside } from 'effectively-once'
import { guardedPool } from 'effectively-once/postgres'
declare const connectionString: string, email: string
const pool = guardedPool(new pg.Pool({ connectionString }))
await outside(() => pool.query('insert into failed_logins (email) values ($1)', [email]))

export {}
