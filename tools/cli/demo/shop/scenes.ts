/**
 * Scenes: yesterday's orders and one problem of each kind, all made by the library.
 *
 * @module
 */

import { randomUUID } from 'node:crypto'
import { found, stillUnknown } from '../../../../src/domain/effect/options.ts'
import { engineOf } from '../../../../src/domain/operation/engine.ts'
import { References } from '../../../../src/http/routes/operation-url-references.ts'
import { DAY_MS, MINUTE_MS } from '../../../../src/shared/time-units.ts'
import { type App, COUNTED, CUSTOMERS, definePay, orderOf, PAID, type Shop, startApp } from './app.ts'
import { Backdating } from './backdate.ts'
import { localTime, startOfDay } from './local-time.ts'
import { chargeId, type Order, type Payments } from './provider.ts'

const OLDEST_MINUTES = 260
const YESTERDAY = { first: 1_001, orders: 39, chargedTwice: 1_023 }
const QUARANTINED = 1_000
const LABELS = 60
const REMINDERS = 5_100
/** Not one of the customers whose new orders would push it off the first page. */
const ORDERED_TWICE = { customer: 'tailspin', ...orderOf(1_000) }
const FEATURED = { customer: 'acme', ...orderOf(1_042) }

/** The names that a visitor needs for the problems. */
export interface Clues {
  /** The order that came three times, crashed, was in doubt and was charged once. The next four lead to it. */
  readonly customer: string
  readonly order: string
  readonly key: string
  readonly providerKey: string
  readonly reference: string
  /** The unknown call that is too early for "not applied", and the id that the provider has for it. */
  readonly unknownOrder: string
  readonly unknownProviderKey: string
  readonly chargeId: string
  /** The message whose id came before with other content. */
  readonly mismatchId: string
  /** The statement's day in the shop's zone, and the order that it has twice. */
  readonly day: string
  readonly chargedTwice: string
  readonly period: { readonly fromMs: number; readonly toMs: number }
  /** The customer who has sent one order under two keys, on the day before that. */
  readonly paidTwice: string
}

interface Stage extends Shop {
  readonly app: App
  readonly past: Backdating
}

export async function playScenes(shop: Shop, signal: AbortSignal): Promise<{ clues: Clues; csv: string }> {
  const past = new Backdating(shop, signal)
  const nowMs = await past.nowMs()
  const todayMs = startOfDay(nowMs)
  const yesterdayMs = startOfDay(todayMs - 1)
  // Soon after midnight the problems are younger, so that none of them falls on the statement's day.
  const minuteMs = Math.min(MINUTE_MS, (nowMs - todayMs) / OLDEST_MINUTES)
  const ago = (minutes: number) => past.at(nowMs - minutes * minuteMs)
  const app = await startApp(shop, true)
  const stage = { ...shop, app, past }
  const { provider } = shop

  await orderTwice(stage, yesterdayMs - DAY_MS / 4)
  const csv = await yesterday(stage, yesterdayMs)
  await ago(OLDEST_MINUTES)
  const key = randomUUID()
  await featuredOrder(stage, key)

  await ago(205)
  await app.kinds.refund.start(job('initech', 'refund', orderOf(1_009)))
  await past.until(1, `operation where state = 'parked'`)

  await ago(170)
  await loseAnswer(stage, 'northwind', orderOf(1_043))

  await ago(130)
  const declined = orderOf(1_044)
  provider.faults.set(declined.order, 'declined')
  await app.post('contoso', declined)
  await past.until(1, `operation where state = 'rejected'`)

  await ago(95)
  const changed = orderOf(1_045)
  await placeOrder(stage, 'fabrikam', changed)
  const mismatchId = await deliverAgain(stage, changed, { cents: changed.cents + 500, currency: 'CHF' })
  await past.until(1, `inbox_quarantine where reason = 'mismatch'`)

  await ago(70)
  await app.worker.transaction(job('globex', 'return', orderOf(1_013)), ({ outbox }) =>
    outbox.add({ topic: 'order.returned.v1', payload: orderOf(1_013) }),
  )
  await past.until(1, 'outbox_parked')

  await ago(48)
  await app.kinds.ship.start(job('fabrikam', 'ship', changed))
  await past.until(1, `operation where kind = 'shipment.book' and failures > 0`)

  await ago(31)
  const labels = Array.from({ length: LABELS }, (_, index) => orderOf(900 + index))
  await app.kinds.print.startMany(labels.map((order, index) => job(customerOf(index), 'label', order)))

  await ago(19)
  await app.kinds.exportInvoices.start({ scope: ['initech', 'exports'], key: 'invoices-all', payload: null })
  await past.until(1, `step where name = 'open-upload' and state = 'done'`)

  await ago(12)
  const unknown = orderOf(1_046)
  await loseAnswer(stage, 'globex', unknown)

  const { customer, order } = FEATURED
  const { hits } = await app.web.admin.find({ scope: customer, key })
  const references = await References.read(engineOf('demo', app.web))
  await app.close()
  await past.move()
  // This webhook comes only now, because it is audited.
  const { id, providerKey } = provider.chargeOf(declined.order)
  await shop.open().once.admin.resolve({ providerKey }, found({ id }), { actor: 'webhook', reason: 'charge.succeeded' })
  const clues = {
    customer,
    order,
    key,
    providerKey: provider.chargeOf(order).providerKey,
    reference: references.of(hits[0]?.id ?? ''),
    unknownOrder: unknown.order,
    unknownProviderKey: provider.chargeOf(unknown.order).providerKey,
    chargeId: provider.chargeOf(unknown.order).id,
    mismatchId,
    day: localTime(yesterdayMs).slice(0, 10),
    period: { fromMs: yesterdayMs, toMs: todayMs },
    paidTwice: ORDERED_TWICE.customer,
    chargedTwice: orderOf(YESTERDAY.chargedTwice).order,
  }
  return { clues, csv }
}

export const customerOf = (number: number): string => CUSTOMERS[number % CUSTOMERS.length] ?? ''

const job = (customer: string, kind: string, payload: Order) => ({
  scope: [customer, kind],
  key: randomUUID(),
  payload,
})

/** The customer's client makes a new key for its retry, so the shop charges again. */
async function orderTwice(stage: Stage, atMs: number): Promise<void> {
  const { customer, ...order } = ORDERED_TWICE
  for (const times of [1, 2]) {
    await stage.past.at(atMs + times * 9 * MINUTE_MS)
    await stage.app.post(customer, order)
    await untilBooked(stage, order, times)
  }
}

/** Returns the provider's statement, which has one charge that the shop has not made. */
async function yesterday(stage: Stage, dayMs: number): Promise<string> {
  const lines = ['id,created,reference,amount,currency,status']
  for (let index = 0; index < YESTERDAY.orders; index += 1) {
    const number = YESTERDAY.first + index
    const { order, cents } = orderOf(number)
    const atMs = dayMs + (10 + index * 33) * MINUTE_MS + ((number * 7_919) % 900) * 1_000
    const line = (id: string, ms: number) => `${id},${localTime(ms)},${order},${(cents / 100).toFixed(2)},EUR,succeeded`
    await stage.past.at(atMs)
    await placeOrder(stage, customerOf(number), { order, cents })
    lines.push(line(stage.provider.chargeOf(order).id, atMs))
    if (number === YESTERDAY.chargedTwice) lines.push(line(chargeId(), atMs + MINUTE_MS))
  }
  return `${lines.join('\n')}\n`
}

/** Reminders are stored and stock counts fail meanwhile, because this scene mostly waits for a lease to end. */
async function featuredOrder(stage: Stage, key: string): Promise<void> {
  const { app, past, provider } = stage
  const { customer, ...order } = FEATURED
  const post = (cents = order.cents) => app.post(customer, { ...order, cents }, key)
  const doomed = stage.open()
  const dying: Payments = {
    charge(request, providerKey) {
      provider.charge(request, providerKey)
      doomed.kill()
      return new Promise(() => {})
    },
    search: stillUnknown,
  }
  provider.blindSearches.set(order.order, 1)
  await app.withoutWorker(async () => {
    await post()
    await doomed.once.worker({ kinds: [definePay(doomed.once, dying, 1_500)], stopTimeoutMs: 0 }).start()
    await past.until(1, `step where state = 'intended'`)
  })
  await post()
  const reminders = Array.from({ length: REMINDERS }, (_, index) => ({
    ...job(customerOf(index), 'remind', orderOf(index)),
    delayMs: 2 * DAY_MS + index * 2 * MINUTE_MS,
  }))
  await app.kinds.remind.startMany(reminders)
  for (let index = 0; index < QUARANTINED; index += 1) {
    deliver(stage, 'stock', randomUUID(), COUNTED, {
      sku: `sku-${4_000 + index}`,
      warehouse: 'north',
      count: index % 40,
    })
  }
  await past.until(1, `job_event where event = 'unknown'`)
  await post()
  await post(order.cents * 2)
  await untilBooked(stage, order)
  await deliverAgain(stage, order, {})
  await past.until(QUARANTINED, 'inbox_quarantine')
}

async function loseAnswer({ app, past, provider }: Stage, customer: string, order: Order): Promise<void> {
  provider.faults.set(order.order, 'lost')
  await app.post(customer, order)
  await past.until(1, `operation where state = 'unknown' and scope like $1`, `%${customer}%`)
}

async function placeOrder(stage: Stage, customer: string, order: Order): Promise<void> {
  await stage.app.post(customer, order)
  await untilBooked(stage, order)
}

/** The route, two listeners and a consumer each write a row. */
async function untilBooked({ past }: Stage, { order }: Order, times = 1): Promise<void> {
  await past.until(4 * times, 'books where entry = $1', order)
  await past.until(0, 'outbox')
}

/** Returns the id of the order's event. */
async function deliverAgain(stage: Stage, order: Order, changes: object): Promise<string> {
  const text = `select id from "${stage.schema}".outbox_history where payload::jsonb ->> 'order' = $1`
  const id = String((await stage.query(text, [order.order]))[0]?.['id'])
  deliver(stage, 'billing', id, PAID, { ...order, currency: 'EUR', ...changes })
  return id
}

function deliver({ broker }: Shop, queue: string, id: string, topic: string, body: object): void {
  const constant = { orderingKey: null, contentType: 'application/json', headers: {} }
  broker
    .queue(queue, { topics: [] })
    .push({ id, topic, payload: JSON.stringify(body), createdAtMs: Date.now(), ...constant })
}
