
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { idempotency } from 'effectively-once/express'
declare const scope: () => string

{
idempotency(once, { scope, ignoreMembers: ['sentAt', 'items[*].trace'] })
}

export {}
