import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import { test } from 'node:test'
import { explore } from 'effectively-once/testing'
import type pg from 'pg'
import { paymentsAt, standInClient } from './payments.ts'
import { openShop } from './shop.ts'
import { StandIn } from './stand-in.ts'

const secret = `whsec_${btoa('only for this test, and no secret')}`

/** Stripe's stand-in, and a merchant who notes the type of each event. */
async function startProviders() {
  const notices = new Set<string>()
  const server = createServer(async (request, response) => {
    notices.add(((await json(request)) as { type: string }).type)
    response.end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return { stripe: await StandIn.start(), merchant: { url, notices, stop: () => server.close() } }
}

type Providers = Awaited<ReturnType<typeof startProviders>>

async function startShop({ pool, provider }: { pool: pg.Pool; provider: Providers }) {
  const payments = paymentsAt(standInClient(provider.stripe.url))
  const merchant = { url: provider.merchant.url, secret }
  return { pool, ...(await openShop({ pool, payments, webhookSecret: secret, merchant })) }
}

type Shop = Awaited<ReturnType<typeof startShop>>

/** The payment that the shop has offered, if the customer can still make it. */
function openPayment(stripe: StandIn, offered: unknown) {
  return stripe.intents.find(({ id, status }) => id === offered && status === 'requires_payment_method')
}

/** An event returns false while it cannot happen yet. */
async function pays({ pool }: Shop, { stripe }: Providers) {
  const intent = openPayment(stripe, (await pool.query('select payment from orders')).rows[0]?.payment)
  return intent !== undefined && stripe.decide(Object.assign(intent, { status: 'processing' }), true)
}

function webhook({ app, from }: Shop, { stripe }: Providers) {
  const event = stripe.events.find(({ type }) => type === 'payment_intent.succeeded')
  return event !== undefined && app.request('/hooks/stripe', from.sign({ ...event, id: `evt_${randomUUID()}` }))
}

// #region test
test('each payment ends with a seat or a refund', async () => {
  await explore({
    provider: startProviders,
    app: startShop,
    start: ({ checkout }) => checkout.add({ order: 'order-1', seat: 'A1', cents: 4200 }),
    expected: { pays, webhook }, // each also comes early, late, twice and never
    possible: { cancel: ({ checkout }) => checkout.cancel('order-1') },
    async check({ query, provider: { stripe, merchant } }) {
      const [order] = await query('select state, payment from orders')
      const isSold = order?.state === 'sold'
      const paid = stripe.intents.filter(({ status }) => status === 'succeeded')
      assert.notEqual(order?.state, 'held', 'the seat stays held')
      assert.equal(paid.length - stripe.refunds.length, Number(isSold), 'money and seat disagree')
      assert.equal(openPayment(stripe, order?.payment), undefined, 'the customer can still pay')
      const isReported = merchant.notices.has('order.sold') && !merchant.notices.has('order.cancelled')
      assert.equal(isReported, isSold, 'the merchant has a wrong state')
    },
    faultsMax: 1, // without this line it also tries pairs of faults, for some minutes
  })
})
// #endregion
