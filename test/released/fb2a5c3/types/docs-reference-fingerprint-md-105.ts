
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { idempotency } from 'effectively-once/express'
type Transfer = { from: string; to: string; cents: number; sentAt: string }
declare const scope: () => string, intent: (transfer: Transfer) => Omit<Transfer, 'sentAt'>
{
idempotency(once, {
  scope,
  fingerprint: (req, body) => ({ fields: intent(body.json() as Transfer) }),
})
}

export {}
