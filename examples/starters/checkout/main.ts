/** `npm start`: the shop on the embedded database, with the console and three customers. It runs until Ctrl+C. */
import { randomBytes, randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { serve } from '@hono/node-server'
import { operatorConsole } from 'effectively-once/console'
import { webhook } from 'effectively-once/hono'
import { pglite } from 'effectively-once/pglite'
import { standardWebhooks } from 'effectively-once/webhooks'
import type { Context } from 'hono'
import type pg from 'pg'
import { paymentsAt, standInClient, testModeClient } from './payments.ts'
import { openShop } from './shop.ts'
import { StandIn } from './stand-in.ts'

const key = process.env.CHECKOUT_STRIPE_KEY
const stripe = key ? testModeClient(key) : standInClient((await StandIn.start()).url)
const port = Number(process.env.PORT ?? 3000)
const url = `http://127.0.0.1:${port}`
const newSecret = () => `whsec_${randomBytes(24).toString('base64')}`
const merchant = { url: `${url}/merchant`, secret: newSecret(), isLocal: true }

const { once, app, from } = await openShop({
  pool: pglite<pg.Pool>(),
  payments: paymentsAt(stripe),
  webhookSecret: newSecret(),
  merchant,
})
const merchantRoute = webhook(once, { from: standardWebhooks({ secrets: merchant.secret }) }, ({ payload }) => {
  console.log(`Merchant: ${payload.type} ${payload.order}`)
})
app.all('/merchant', merchantRoute)
// The random path stands for your sign-in.
const consolePath = `/console-${randomUUID()}`
const operations = operatorConsole(once, { authorize: (_c: Context) => ({ name: 'you', role: 'operator' }) })
app.all(`${consolePath}/*`, operations.fetch)
await new Promise((resolve) => serve({ fetch: app.fetch, port, hostname: '127.0.0.1' }, resolve))
await once.work()
console.log(`Console: ${url}${consolePath}`)

const ada = await buy('A1', 'pm_card_visa')
console.log(`Ada pays: ${ada.orderUrl}`)

const bob = await buy('A2', 'pm_card_visa')
await fetch(bob.orderUrl, { method: 'DELETE' })
console.log(`Bob pays, and cancels before the webhook arrives: ${bob.orderUrl}`)

const you = await buy('A3', 'pm_card_threeDSecure2Required')
console.log(`Your seat is held for 15 minutes: ${you.orderUrl}`)
console.log(`Pass 3-D Secure: ${you.intent.next_action?.redirect_to_url?.url}`)

await forwardEvents(ada.intent.created)

/** Acts as a browser. There, Stripe.js would confirm the payment with the client secret. */
async function buy(seat: string, card: string) {
  const headers = { 'idempotency-key': randomUUID() }
  const { order } = await (await fetch(`${url}/seats/${seat}/orders`, { method: 'POST', headers })).json()
  const orderUrl = `${url}/orders/${order}`
  for (let poll = 0; poll < 300; poll++) {
    await sleep(200)
    const { clientSecret } = await (await fetch(`${orderUrl}?secret`)).json()
    if (clientSecret === null) continue
    const [id] = clientSecret.split('_secret_')
    return { orderUrl, intent: await stripe.paymentIntents.confirm(id, { payment_method: card, return_url: orderUrl }) }
  }
  throw new Error(`The shop has opened no payment for seat ${seat}. See the warnings above.`)
}

/** Stripe cannot reach 127.0.0.1, so this loop fetches the events and posts them to the webhook route. */
async function forwardEvents(since: number) {
  const delivered = new Set<string>()
  for (;;) {
    for await (const event of stripe.events.list({ created: { gte: since }, limit: 100 })) {
      if (delivered.has(event.id)) continue
      const { ok, status } = await fetch(`${url}/hooks/stripe`, from.sign(event))
      console.log(`Stripe: ${event.type} ${status}`)
      if (ok) delivered.add(event.id)
    }
    await sleep(1000)
  }
}
