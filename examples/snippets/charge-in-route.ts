/** A route that charges the card while the customer waits. */
import { createOnce, EffectRefused } from 'effectively-once'
import { idempotency, onceOf } from 'effectively-once/express'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import { fakeProvider } from 'effectively-once/testing'
import express from 'express'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query('create table if not exists orders (id serial primary key, charge text)')
await using provider = await fakeProvider({ keys: 'stripe-v1' }) // in place of your card provider

type Attempt = { idempotencyKey: string; signal: AbortSignal }
async function createCharge(request: { amount: number }, { idempotencyKey, signal }: Attempt) {
  const response = await fetch(`${provider.url}/effects`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'idempotency-key': idempotencyKey },
    body: JSON.stringify({ ...request, decline: request.amount > 100_000 }), // for the fake provider
    signal,
  })
  return (response.ok ? await response.json() : response) as { id: string }
}

const app = express()
app.use(express.json())
// #region route
const guard = idempotency(once, { scope: customerOf, mode: 'run' })
app.post('/orders', guard, async (req, res) => {
  const { op } = onceOf(once, req)
  const { cart, cents } = req.body as { cart: string; cents: number }
  try {
    const charge = await op.effect('charge', {
      request: { reference: cart, amount: cents },
      facts: { reference: cart, amount: cents, currency: 'EUR', direction: 'in' },
      call: createCharge,
      delivery: 'keyed',
      provider: 'stripeV1',
    })
    const stored = await op.transaction('order', async ({ tx }) => {
      const insert = 'insert into orders (charge) values ($1) returning id'
      return (await tx.query<{ id: number }>(insert, [charge.id])).rows[0]
    })
    res.status(201).json(stored)
  } catch (error) {
    if (!(error instanceof EffectRefused && error.effect === 'charge')) throw error
    res.status(402).json({ message: 'Your card was declined.' }) // every retry gets this
  }
})
// #endregion

const port = Number(process.env.PORT ?? 3000)
const server = app.listen(port, '127.0.0.1')
await new Promise((resolve) => server.once('listening', resolve))

async function order(key: string, body: { cart: string; cents: number }) {
  const headers = { 'content-type': 'application/json', 'idempotency-key': key }
  const init = { method: 'POST', headers, body: JSON.stringify(body) }
  const response = await fetch(`http://127.0.0.1:${port}/orders`, init)
  console.log(response.status, await response.text())
}
provider.fault({ kind: 'answerLost' }) // it charges the card, and its response is lost
await order('tap-1', { cart: 'cart-1', cents: 4200 })
await order('tap-1', { cart: 'cart-1', cents: 4200 })
console.log('charged:', provider.count('cart-1'))
await order('tap-2', { cart: 'cart-2', cents: 900_000 })
server.close()
await once.stop()
await pool.end()

/** In place of your authentication: the id of the signed-in customer. */
function customerOf(_request: unknown) {
  return 'customer-1'
}

// Output:
// 201 {"id":1}
// 201 {"id":1}
// charged: 1
// 402 {"message":"Your card was declined."}
