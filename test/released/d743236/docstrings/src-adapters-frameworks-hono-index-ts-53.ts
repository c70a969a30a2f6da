
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { type Context, Hono } from 'hono'
import { idempotency, onceOf } from 'effectively-once/hono'
type Env = { Variables: { tenant: string } }
const app = new Hono<Env>()
app.post('/orders', idempotency(once, { scope: (c: Context<Env>) => c.get('tenant') }), async (c) => {
  const { rows } = await onceOf(once, c).tx.query('insert into orders default values returning id')
  return c.json(rows[0], 201)
})

export {}
