
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
declare global { namespace Express { interface Request { user: { tenantId: string } } } }
import express from 'express'
import { idempotency, onceOf } from 'effectively-once/express'
const app = express()
const guard = idempotency(once, { scope: (req: express.Request) => req.user.tenantId })
app.post('/orders', guard, async (req, res) => {
  const { rows } = await onceOf(once, req).tx.query('insert into orders default values returning id')
  res.status(201).json(rows[0])
})

export {}
