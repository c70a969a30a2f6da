/** The options with which `explore` of the built package runs a shop like examples/starters/checkout. */
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { resolve } from 'node:path'
import { json } from 'node:stream/consumers'
import { StandIn } from '../../../examples/starters/checkout/stand-in.ts'
import type { ExploredEnd, ExploreOptions } from '../../../tools/explore/options.ts'

// The types of this file need the build, which the check of the tests does not wait for.
const PAYMENTS = await import(resolve('examples/starters/checkout/payments.ts'))

export const ORDER = { scope: 'orders', key: 'order-1' }
const secret = `whsec_${btoa('the secret of this test, and of no shop')}`

export type Providers = {
  readonly stripe: StandIn
  readonly merchant: { readonly url: string; readonly notices: ReadonlySet<string>; stop(): unknown }
}

async function startProviders(): Promise<Providers> {
  const notices = new Set<string>()
  const server = createServer((request, response) => {
    void json(request).then((notice) => response.end(notices.add((notice as { type: string }).type) && ''))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return { stripe: await StandIn.start(), merchant: { url, notices, stop: () => server.close() } }
}

// oxlint-disable-next-line typescript/no-explicit-any -- the shop's types need the build
export type Shop = any
export type End = ExploredEnd<Shop, Providers>

// Of every step, because a test renames them.
const STORED = 'select result from effectively_once.step'

/** A customer can only get the secret of a payment whose id the shop has stored. */
const payable = ({ intents }: StandIn, stored: unknown) =>
  intents.filter(({ id, status }) => status === 'requires_payment_method' && JSON.stringify(stored).includes(id))

export const checkoutOptions = (
  openShop: (settings: object) => Promise<Shop>,
  { paymentsAt, standInClient }: Shop = PAYMENTS,
): Omit<ExploreOptions<Shop, Providers>, 'check'> => ({
  provider: startProviders,
  app: async ({ pool, provider: { stripe, merchant } }: { pool: unknown; provider: Providers }) => ({
    pool,
    ...(await openShop({
      pool,
      payments: paymentsAt(standInClient(stripe.url)),
      webhookSecret: secret,
      merchant: { ...merchant, secret },
    })),
  }),
  start: ({ checkout }: Shop) => checkout.add({ order: ORDER.key, seat: 'A1', cents: 4200 }),
  possible: { cancel: ({ checkout }: Shop) => checkout.cancel(ORDER.key) },
  expected: {
    async pays({ pool }: Shop, { stripe }: Providers) {
      const [intent] = payable(stripe, (await pool.query(STORED)).rows)
      return intent !== undefined && stripe.decide(Object.assign(intent, { status: 'processing' }), true)
    },
    webhook({ app, from }: Shop, { stripe }: Providers) {
      const event = stripe.events.find(({ type }) => type === 'payment_intent.succeeded')
      return event !== undefined && app.request('/hooks/stripe', from.sign({ ...event, id: `evt_${randomUUID()}` }))
    },
  },
})

/** A sold seat has one payment. Any other order has none, and none that the customer could still make. */
export async function checkMoney({ query, provider: { stripe } }: End): Promise<boolean> {
  const [{ state = 'not made' } = {}] = await query('select state from orders')
  const count = (status: string) => stripe.intents.filter((intent) => intent.status === status).length
  const [kept, open] = [count('succeeded') - stripe.refunds.length, payable(stripe, await query(STORED)).length]
  if (state !== 'held' && open === 0 && kept === Number(state === 'sold')) return state === 'sold'
  throw new Error(`the order is ${state}, ${kept} payments are kept, and ${open} are open`)
}

export async function checkMoneyAndMerchant(end: End): Promise<void> {
  const isSold = await checkMoney(end)
  const { notices } = end.provider.merchant
  if (isSold === (notices.has('order.sold') && !notices.has('order.cancelled'))) return
  throw new Error(`the seat is ${isSold ? 'sold' : 'free'}, but the merchant knows only of: ${[...notices].join()}`)
}
