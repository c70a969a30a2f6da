
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
const pool = new pg.Pool()
const once = createOnce({ store: postgres(pool) })

export {}
