/** A shop receives events of Stripe, GitHub and two other providers: repeated, in the wrong order, and in batches. */
import { createOnce } from 'effectively-once'
import { webhook } from 'effectively-once/express'
import { gatewayWebhook } from 'effectively-once/fetch'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import { custom, github, stripe } from 'effectively-once/webhooks'
import express from 'express'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool), errorDetails: true })
await once.migrate()
await pool.query(`
  create table customers (id text primary key, email text, as_of bigint, deleted boolean default false);
  create table payments (id text primary key);
  create table log (id serial, line text)`)
const app = express()

const gitHub = github({ secrets: 'github-secret' }) // yours: process.env.GITHUB_WEBHOOK_SECRET
const gitHubRoute = webhook(
  once,
  { from: gitHub },
  {
    'issues.opened': async ({ payload }, { tx }) => {
      await tx.query('insert into log (line) values ($1)', [`issue ${payload.issue.number}`])
    },
  },
)
app.all('/hooks/github', gitHubRoute)

// #region custom
const carrier = custom({
  name: 'carrier',
  secrets: 'carrier-secret', // yours: process.env.CARRIER_WEBHOOK_SECRET
  // X-Signature: sha256=<HMAC-SHA256 of the body, in hex>
  signature: { header: 'x-signature', prefix: 'sha256=' },
  id: ({ payload }) => payload.event_id, // or from a header: ({ headers }) => headers['x-event-id']
  type: ({ payload }) => payload.kind,
})
// #endregion
const carrierRoute = webhook(once, { from: carrier }, async ({ type, payload }, { tx }) => {
  await tx.query('insert into log (line) values ($1)', [`parcel ${payload.parcel} ${type}`])
})
app.all('/hooks/carrier', carrierRoute)

const sendInvoice = once.define('invoice.send', {
  key: ({ invoice }: { invoice: string }) => invoice,
  async handler(_op, { invoice }) {
    console.log('sending', invoice) // slow work; call other services with op.effect
  },
})
const worker = await once.work()

const from = stripe({ secrets: 'whsec_test' })
const stripeRoute = webhook(
  once,
  { from },
  {
    'customer.created': async ({ payload: { data, created } }, { tx }) => {
      await tx.query('insert into customers values ($1, $2, $3) on conflict (id) do nothing', [
        data.object.id,
        data.object.email,
        created,
      ])
    },
    // #region order
    // The table: customers (id primary key, email, as_of, deleted default false)
    'customer.updated': async ({ payload: { data, created } }, { tx }) => {
      await tx.query(
        `insert into customers values ($1, $2, $3)
       on conflict (id) do update set email = excluded.email, as_of = excluded.as_of
       where not customers.deleted and customers.as_of <= excluded.as_of`,
        [data.object.id, data.object.email, created],
      )
    },
    // #endregion
    'customer.deleted': async ({ payload: { data } }, { tx }) => {
      await tx.query(
        `insert into customers (id, deleted) values ($1, true)
       on conflict (id) do update set email = null, as_of = null, deleted = true`,
        [data.object.id],
      )
    },
    'checkout.session.completed': async ({ payload: { data } }, { tx }) => {
      const { payment_status, payment_intent } = data.object // a subscription has no payment_intent
      if (payment_status === 'paid' && payment_intent) await fulfil(tx, payment_intent)
    },
    'payment_intent.succeeded': ({ payload: { data } }, { tx }) => fulfil(tx, data.object.id),
    // #region slow
    'invoice.paid': async ({ payload }) => {
      await sendInvoice.add({ invoice: payload.data.object.id })
    },
    // #endregion
  },
)
app.all('/hooks/stripe', stripeRoute)

// #region fulfil
// The table: payments (id text primary key)
async function fulfil(tx: Pick<typeof pool, 'query'>, payment: string) {
  const { rowCount } = await tx.query('insert into payments values ($1) on conflict do nothing', [
    payment,
  ])
  if (rowCount === 1) await tx.query('insert into log (line) values ($1)', [`fulfilled ${payment}`])
}
// #endregion

interface Payment {
  id: string
  status: string
  _embedded?: {
    refunds?: { id: string; status: string }[]
    chargebacks?: { id: string; reversedAt?: string | null }[]
  }
}

/** Stands for the API of a provider. */
async function fetchPayment(id: string): Promise<Payment | undefined> {
  return { id, status: 'paid', _embedded: { chargebacks: [{ id: 'chb_1' }] } }
}

// #region fetched
const payments = custom({
  name: 'payments',
  signature: 'none', // the post is `id=tr_1`, and only the fetched state is trusted
  repeatsForMs: { days: 3650 }, // a post after years still repeats `payment.paid`
  async events({ payload }) {
    const payment = await fetchPayment(String(payload.id))
    if (payment === undefined) return []
    const { refunds = [], chargebacks = [] } = payment._embedded ?? {}
    const reversed = chargebacks.filter((chargeback) => chargeback.reversedAt)
    return [
      { type: `payment.${payment.status}`, object: payment },
      ...refunds.map((object) => ({ type: `refund.${object.status}`, object })),
      ...chargebacks.map((object) => ({ type: 'chargeback.received', object })),
      ...reversed.map((object) => ({ type: 'chargeback.reversed', object })),
    ]
  },
  id: ({ payload }) => [payload.object.id, payload.type],
  type: ({ payload }) => payload.type,
})
// #endregion

export const handler = gatewayWebhook(once, { from: payments }, async ({ id }, { tx }) => {
  await tx.query('insert into log (line) values ($1)', [id])
})

const port = Number(process.env.PORT ?? 3000)
const server = app.listen(port, '127.0.0.1')
await new Promise((resolve) => server.once('listening', resolve))

for (let delivery = 0; delivery < 2; delivery++) {
  const hooks = `http://127.0.0.1:${port}/hooks`
  const issue = { action: 'opened', issue: { number: 7 } }
  await fetch(`${hooks}/github`, gitHub.sign(issue, { id: 'delivery-1', type: 'issues' }))
  await fetch(`${hooks}/carrier`, carrier.sign({ event_id: 'e1', kind: 'delivered', parcel: 'P1' }))
  await handler({ body: Buffer.from('{"id":"tr_1"}').toString('base64'), isBase64Encoded: true })
}

async function fromStripe(
  type: string,
  object: { id: string } & Record<string, unknown>,
  created = 1,
) {
  const event = { id: `evt_${type}_${object.id}`, object: 'event', type, created, data: { object } }
  return (await fetch(`http://127.0.0.1:${port}/hooks/stripe`, from.sign(event))).status
}

const changes = { c: 'created', u: 'updated', d: 'deleted' }
for (const order of ['cudu', 'cduu', 'ucdu', 'udcu', 'dcuu', 'ducu', 'uc']) {
  for (const letter of order.split('') as (keyof typeof changes)[]) {
    const customer = { id: `cus_${order}`, email: `${changes[letter]}@example.com` }
    await fromStripe(`customer.${changes[letter]}`, customer, 'cud'.indexOf(letter))
  }
}
console.log(
  (await pool.query('select id, email from customers where email is not null or not deleted')).rows,
)

await Promise.all([
  fromStripe('checkout.session.completed', {
    id: 'cs_1',
    payment_intent: 'pi_1',
    payment_status: 'paid',
  }),
  fromStripe('payment_intent.succeeded', { id: 'pi_1' }),
])
const statuses = [
  await fromStripe('invoice.paid', { id: 'in_1' }),
  await fromStripe('invoice.paid', { id: 'in_1' }),
]
await worker.drain()
console.log(statuses)
for (const { line } of (await pool.query('select line from log order by id')).rows)
  console.log(line)

server.close()
await worker.stop()
await pool.end()

// Output:
// [ { id: 'cus_uc', email: 'updated@example.com' } ]
// sending in_1
// [ 200, 200 ]
// issue 7
// parcel P1 delivered
// tr_1:payment.paid
// chb_1:chargeback.received
// fulfilled pi_1
