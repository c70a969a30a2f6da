
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
declare const id: string
await once.admin.bulk('redrive', { of: 'inbox', cause: 'exhausted' }, { actor: 'ann', reason: 'fix 7', limit: 1 })

export {}
