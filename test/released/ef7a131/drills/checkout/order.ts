/**
 * One order in a drill. `kind.run` takes the place of the worker, so that every run has the same steps. After a fault the drill
 * begins the order again, as the browser, the workers and Stripe would retry their parts.
 */
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
import type { DrillWorld } from 'effectively-once/testing'
import pg from 'pg'
import { TABLE } from '../../starters/checkout/orders.ts'
import { paymentsAt, standInClient } from '../../starters/checkout/payments.ts'
import { openShop } from '../../starters/checkout/shop.ts'
import { StandIn } from '../../starters/checkout/stand-in.ts'

export const TIMES = { leaseMs: 3_000, settleMs: 30_000 }

export async function setUp({ databaseUrl }: { databaseUrl: string }) {
  const pool = new pg.Pool({ connectionString: databaseUrl })
  await createOnce({ store: postgres(pool) }).migrate()
  await pool.query(TABLE)
  await pool.end()
}

/** The merchant, and the stand-in with a customer who pays each PaymentIntent at once. */
export async function provider() {
  const standIn = await StandIn.start()
  standIn.beforeResponse = () => {
    for (const intent of standIn.intents.filter(({ status }) => status === 'requires_payment_method')) {
      intent.status = 'processing'
      standIn.decide(intent, true)
    }
  }
  const notices = new Set<unknown>()
  const merchant = createServer(({ headers }, response) => {
    notices.add(headers['webhook-id'])
    response.end('OK')
  })
  await new Promise<void>((resolve) => merchant.listen(0, '127.0.0.1', resolve))
  const stop = () => {
    merchant.close().closeAllConnections()
    return standIn.stop()
  }
  return { url: `${standIn.url}/?merchant=${(merchant.address() as AddressInfo).port}`, standIn, notices, stop }
}

export async function startShop({ databaseUrl, providerUrl }: DrillWorld, holdMs: number) {
  const pool = new pg.Pool({ connectionString: databaseUrl })
  const stripe = standInClient(providerUrl)
  const secret = `whsec_${btoa('only for this drill, no secret')}`
  const merchant = { url: `http://127.0.0.1:${new URL(providerUrl).searchParams.get('merchant')}/merchant`, secret }
  const payments = paymentsAt(stripe)
  const shop = await openShop({ pool, payments, webhookSecret: secret, merchant, holdMs, leaseMs: TIMES.leaseMs })

  async function post(path: string, init: RequestInit) {
    const response = await shop.app.request(path, init)
    if (!response.ok) throw new Error(`${path} responds with ${response.status}`)
    return response
  }

  return {
    ...shop,
    /** @returns the order's job. */
    async placeOrder() {
      const response = await post('/seats/A1/orders', { method: 'POST', headers: { 'idempotency-key': 'tap-1' } })
      return shop.checkout.job({ order: String((await response.json()).order), seat: 'A1', cents: 4200 })
    },
    /** @returns the payment's id. */
    async deliverWebhook() {
      const event = (await stripe.events.list()).data.find((one) => one.type === 'payment_intent.succeeded')
      if (event === undefined) throw new Error('the customer has not paid yet')
      await post('/hooks/stripe', shop.from.sign(event))
      return event.data.object.id
    },
    /** `run` would start a job that the shop has lost, and so hide the loss. */
    async hasStarted({ name }: { name: string }) {
      return (await pool.query('select from effectively_once.operation where kind = $1', [name])).rowCount === 1
    },
  }
}
