/** A checkout fails after the charge, and a job finishes it without the customer. */
import { createOnce, type LiveOp } from 'effectively-once'
import { idempotency, onceOf } from 'effectively-once/express'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import express from 'express'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool), errorDetails: true })
await once.migrate()
await pool.query('create table if not exists orders (id serial primary key, charge text)')

type Tx = Awaited<ReturnType<typeof pool.connect>>
type Cart = { id: string; cents: number }
let charges = 0
const chargeCard = (_cart: Cart, _idempotencyKey: string) => ({ id: `ch_${++charges}` }) // in place of your provider

const app = express().use(express.json())

async function checkOut(op: LiveOp<Tx>, cart: Cart) {
  const charge = await op.effect('charge', {
    request: cart,
    facts: { reference: cart.id, amount: cart.cents, currency: 'EUR', direction: 'in' },
    call: (request, { idempotencyKey }) => chargeCard(request, idempotencyKey),
    delivery: 'keyed',
  })
  return await op.transaction('order', async ({ tx }) => {
    const insert = 'insert into orders (charge) values ($1) returning id, charge'
    return (await tx.query<{ id: number; charge: string }>(insert, [charge.id])).rows[0]
  })
}

// #region route
const checkout = once.define('checkout', { handler: checkOut })

const guard = idempotency(once, {
  scope: customerOf, // the signed-in customer's id
  mode: 'run',
  finish: { job: checkout, payload: (_req, body) => body.json(), status: 201 },
})
app.post('/checkout', guard, async (req, res) => {
  res.status(201).json(await checkOut(onceOf(once, req).op, req.body as Cart))
})

const worker = await once.work() // here, or in another process that defines the job
// #endregion

app.use(
  (_error: unknown, _req: express.Request, res: express.Response, _next: express.NextFunction) => {
    res.sendStatus(500)
  },
)
const port = Number(process.env.PORT ?? 3000)
const server = app.listen(port, '127.0.0.1')
await new Promise((resolve) => server.once('listening', resolve))
const headers = { 'content-type': 'application/json', 'idempotency-key': 'tap-1' }
const send = () =>
  fetch(`http://127.0.0.1:${port}/checkout`, {
    method: 'POST',
    headers,
    body: '{"id":"cart-7","cents":4200}',
  })

await pool.query('alter table orders add check (id > 1)') // the first insert fails
console.log('first response:', (await send()).status)
while ((await once.admin.unfinished({ states: ['processing'] })).length > 0) await worker.drain()
console.log('orders:', (await pool.query('select from orders')).rowCount, 'charges:', charges)
const late = await send()
console.log('late retry:', late.status, await late.text())
server.close()
await once.close()
await pool.end()

/** In place of your authentication: the id of the signed-in customer. */
function customerOf(_request: unknown) {
  return 'customer-1'
}

// Output:
// first response: 500
// orders: 1 charges: 1
// late retry: 201 {"id":2,"charge":"ch_1"}
