
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { idempotency, onceOf } from 'effectively-once/express'
declare function chargeCard(request: { cents: number }, key: string): Promise<{ id: string }>
declare function insertOrder(tx: pg.PoolClient, charge: string): Promise<{ id: number }>
declare const app: import('express').Express, scope: () => string
{
app.post('/checkout', idempotency(once, { scope, mode: 'run' }), async (req, res) => {
  const { op } = onceOf(once, req)
  const charge = await op.effect('charge', {
    request: { cents: Number(req.body.cents) },
    call: (request, { idempotencyKey }) => chargeCard(request, idempotencyKey),
    delivery: 'keyed',
  })
  const order = await op.transaction('order', ({ tx }) => insertOrder(tx, charge.id))
  res.status(201).json(order)
})
}

export {}
