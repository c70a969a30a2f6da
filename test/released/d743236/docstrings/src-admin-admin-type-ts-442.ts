
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
declare const id: string
await once.admin.pause({ kind: 'charge' }, { actor: 'ann', reason: 'provider is down', forMs: 1_800_000 })

export {}
