/** A shop takes an order and charges the card, once, despite repeated requests and crashes. */
import { createOnce, EffectRefused } from 'effectively-once'
import { createOperation } from 'effectively-once/client'
import { idempotency, onceOf } from 'effectively-once/express'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import { fakeProvider } from 'effectively-once/testing'
import express from 'express'

const pool = pglite() // a server: new pg.Pool({ connectionString, connectionTimeoutMillis: 10_000 })
const once = createOnce({ store: postgres(pool), errorDetails: true })
await once.migrate()
await pool.query(`create table if not exists orders (
  id uuid primary key default gen_random_uuid(), cents int, charge text,
  attempt int not null default 1, declined boolean not null default false)`)

await using provider = await fakeProvider({ keys: 'stripe-v1' }) // in place of your card provider

// #region call
type Attempt = { idempotencyKey: string; signal: AbortSignal }
async function createCharge(request: object, { idempotencyKey, signal }: Attempt) {
  const response = await fetch(`${provider.url}/effects`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'idempotency-key': idempotencyKey },
    body: JSON.stringify(request),
    signal,
  })
  return (response.ok ? await response.json() : response) as { id: string }
}
// #endregion

// #region payment
type Payment = { orderId: string; cents: number; card?: string; attempt?: number }
const payment = once.define('order.pay', {
  // One job for each order, and one more for each attempt after a decline.
  key: ({ orderId, attempt = 1 }: Payment) => (attempt === 1 ? orderId : `${orderId}:${attempt}`),
  handler: async (op, { orderId, cents, card }) => {
    try {
      const charge = await op.effect('charge', {
        request: { reference: `order-${orderId}`, amount: cents, card },
        facts: { reference: `order-${orderId}`, amount: cents, currency: 'EUR', direction: 'in' },
        call: createCharge, // paid at once; a PaymentIntent needs op.waitFor
        delivery: 'keyed', // the provider recognises the key, so the call may be sent again
        provider: 'stripeV1',
      })
      await op.transaction('book', async ({ tx }) => {
        await tx.query('update orders set charge = $1 where id = $2', [charge.id, orderId])
      })
    } catch (error) {
      if (error instanceof EffectRefused && error.refusal.status === 402) {
        await op.transaction('decline', async ({ tx }) => {
          await tx.query('update orders set declined = true where id = $1', [orderId])
        })
      }
      throw error
    }
  },
})
// #endregion
const worker = await once.work()

// #region route
const app = express()
app.use(express.json())
app.post('/orders', idempotency(once, { scope: customerOf }), async (req, res) => {
  const { tx } = onceOf(once, req)
  const { cents } = req.body as { cents: number }
  const insert = 'insert into orders (cents) values ($1) returning id'
  const orderId = (await tx.query<{ id: string }>(insert, [cents])).rows[0]?.id ?? ''
  await payment.add({ orderId, cents }) // the job exists if, and only if, the order does
  res.status(201).json({ orderId })
})
// #endregion

// #region another-card
app.post('/orders/:id/pay', idempotency(once, { scope: customerOf }), async (req, res) => {
  const { tx } = onceOf(once, req)
  const { card } = req.body as { card: string }
  const next = `update orders set declined = false, attempt = attempt + 1
    where id = $1 and declined returning id as "orderId", cents, attempt`
  const [order] = (await tx.query<Payment>(next, [req.params.id])).rows
  if (order) await payment.add({ ...order, card })
  res.sendStatus(order ? 202 : 409) // 409: the last attempt was not declined
})
// #endregion

const port = Number(process.env.PORT ?? 3000)
const server = app.listen(port, '127.0.0.1')

// #region client
provider.fault({ kind: 'answerLost' }) // it will charge the card, and its response will be lost
const placeOrder = createOperation({
  url: `http://127.0.0.1:${port}/orders`,
  body: { cents: 4200 },
})
const result = await placeOrder()
console.log(result.state, result.state === 'completed' && result.response.status)

await worker.drain() // waits until no job is due
console.log((await pool.query('select cents, charge from orders')).rows)
console.log('charged:', provider.effects().length)
// #endregion

// #region stop
server.close()
await once.close()
await pool.end()
// #endregion

/** In place of your authentication: the id of the signed-in customer. */
function customerOf(_request: unknown) {
  return 'customer-1'
}

// Output:
// completed 201
// [ { cents: 4200, charge: 'fx_1' } ]
// charged: 1
