
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
{
await once.admin.pause({ kind: 'seat.checkout' }, { actor: 'ann', reason: 'outage', forMs: 3_600_000 })
await once.admin.resume({ kind: 'seat.checkout' }, { actor: 'ann', reason: 'the provider is back' })
}

export {}
