
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { ageKeys, passTime } from 'effectively-once/testing'
await ageKeys(once, 31 * 86_400_000)

export {}
