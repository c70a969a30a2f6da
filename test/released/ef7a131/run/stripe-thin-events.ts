/** Stripe reports one payment as a thin event and as a snapshot. It is credited once. */
import { createOnce } from 'effectively-once'
import { webhook } from 'effectively-once/fetch'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import { type StripeThinEvent, stripe } from 'effectively-once/webhooks'
import { standInClient } from '../starters/checkout/payments.ts'
import { StandIn } from '../starters/checkout/stand-in.ts'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query('create table credits (payment text, cents int)')
const standIn = await StandIn.start()
const client = standInClient(standIn.url) // yours: new Stripe(key)
const [snapshotSecret, thinSecret] = ['whsec_snapshot', 'whsec_thin']

async function credit(tx: Pick<typeof pool, 'query'>, payment: { id: string; amount: number }) {
  await tx.query('insert into credits values ($1, $2)', [payment.id, payment.amount])
}

// #region both
const from = stripe({
  secrets: [snapshotSecret, thinSecret], // a list: with names, an event runs once for each
  async id({ payload }) {
    if (payload.object === 'event') return payload.id
    const account = payload.context ? { stripeContext: payload.context } : {}
    const event = await client.v2.core.events.retrieve(payload.id, {}, account)
    return event.snapshot_event ?? event.id
  },
})
// #endregion

const route = webhook(
  once,
  { from },
  {
    'payment_intent.succeeded': ({ payload }, { tx }) => credit(tx, payload.data.object),
    // #region thin
    'v1.payment_intent.succeeded': async ({ payload }, { tx }) => {
      const { related_object } = payload as StripeThinEvent
      await credit(tx, await client.paymentIntents.retrieve(String(related_object?.id)))
    },
    // #endregion
  },
)

const { id } = await client.paymentIntents.create({ amount: 4200, currency: 'eur' })
await client.paymentIntents.confirm(id, { payment_method: 'pm_card_visa' })
for (const event of [standIn.thinEvents.at(-1), standIn.events.at(-1)]) {
  const { status, headers } = await route(new Request('http://127.0.0.1/', from.sign(event)))
  console.log(event?.type, status, 'replayed:', headers.has('idempotent-replayed'))
}
console.log((await pool.query('select cents from credits')).rows)
await standIn.stop()
await pool.end()

// Output:
// v1.payment_intent.succeeded 200 replayed: false
// payment_intent.succeeded 200 replayed: true
// [ { cents: 4200 } ]
