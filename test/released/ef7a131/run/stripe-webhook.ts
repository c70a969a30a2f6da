/** Stripe reports a payment twice. The customer's balance grows once. */
import { createOnce } from 'effectively-once'
import { webhook } from 'effectively-once/express'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import { stripe } from 'effectively-once/webhooks'
import express from 'express'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query(`
  create table if not exists balances (customer text primary key, cents int);
  insert into balances values ('cus_ada', 0) on conflict do nothing`)

// #region route
const from = stripe({ secrets: 'whsec_test' }) // yours: process.env.STRIPE_WEBHOOK_SECRET
const route = webhook(
  once,
  { from },
  {
    'payment_intent.succeeded': async (event, { tx }) => {
      const { customer, amount } = event.payload.data.object
      const sql = 'update balances set cents = cents + $1 where customer = $2'
      await tx.query(sql, [amount, customer])
    },
  },
)

const app = express()
app.all('/hooks/stripe', route)
app.use(express.json()) // body parsers come after webhook routes
// #endregion

const port = Number(process.env.PORT ?? 3000)
const server = app.listen(port, '127.0.0.1')
await new Promise((resolve) => server.once('listening', resolve))

// A signed test event, delivered twice. Without the lines from here on, the server keeps running.
// #region test
const payment = { customer: 'cus_ada', amount: 4200 }
const event = { id: 'evt_1', type: 'payment_intent.succeeded', data: { object: payment } }
for (const pending_webhooks of [2, 1]) {
  const url = `http://127.0.0.1:${port}/hooks/stripe`
  const { status, headers } = await fetch(url, from.sign({ ...event, pending_webhooks }))
  console.log(status, 'replayed:', headers.has('idempotent-replayed'))
}
// #endregion
console.log((await pool.query('select * from balances')).rows)
server.close()
await pool.end()

// Output:
// 200 replayed: false
// 200 replayed: true
// [ { customer: 'cus_ada', cents: 4200 } ]
