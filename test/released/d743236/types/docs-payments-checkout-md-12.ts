import { createOnce, type EffectOptions, found, notApplied, rejected } from 'effectively-once'
import { idempotency, webhook } from 'effectively-once/hono'
import { postgres } from 'effectively-once/postgres'
import { type StripeThinEvent, stripe } from 'effectively-once/webhooks'
import pg from 'pg'

type Call<Request, Result = { id: string }> = EffectOptions<Request, Result>
const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()

export {}
