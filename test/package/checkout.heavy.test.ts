/** The shop of docs/payments/checkout.md, with Stripe's SDK against the stand-in. */
import { createHmac } from 'node:crypto'
import pg from 'pg'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import type { Event, Fault, Refund } from '../../examples/starters/checkout/stand-in.ts'
import { notApplied } from '../../src/index.ts'
import { cellsWith } from '../support/dump.ts'
import { eventually } from '../support/eventually.ts'
import type { CountingProxy } from '../support/round-trip-proxy.ts'
import { countingProxy } from '../support/round-trips.ts'
import { MERCHANT_KEY, SeatShop } from '../support/scenes/seat-shop.ts'

const SOLD = { seat: 'sold', money: 'succeeded', left: [] }
const REFUNDED = { seat: 'released', money: 'refunded', left: [] }
const UNPAID = { seat: 'released', money: 'canceled', left: [] }
const ACT = { actor: 'ann', reason: 'an outage' }
const CREATE = 'POST /v1/payment_intents'
const REFUND = 'POST /v1/refunds'
const DAY = 24 * 60

/** An order whose job waits for the webhook. */
async function waiting(paidWith?: string): Promise<{ shop: SeatShop; order: string }> {
  const shop = await SeatShop.open()
  const order = await shop.order()
  await shop.work()
  if (paidWith !== undefined) await shop.pay(order, paidWith)
  return { shop, order }
}

const typesOfNotices = ({ merchant }: SeatShop) => merchant.notices.map(({ body }) => JSON.parse(body).type)
const lastEvent = ({ standIn }: SeatShop) => standIn.events.at(-1) as Event

describe('an order', () => {
  test("takes at most 21 round trips besides its claims, from its request to the merchant's notice", async () => {
    const wire = Promise.withResolvers<[CountingProxy, pg.Client]>()
    const shop = await SeatShop.open(async (url) => {
      const counting = await countingProxy(url)
      wire.resolve([counting, new pg.Client(url)])
      return counting.url
    })
    const [proxy, observer] = await wire.promise
    await observer.connect()
    const jobs = async (where: string) =>
      (await observer.query(`select from effectively_once.operation where ${where}`)).rowCount
    await shop.workWithoutPolls()
    const queries = vi.spyOn(pg.Client.prototype, 'query')
    onTestFinished(() => queries.mockRestore())
    const counts: number[] = []
    // The least of several, because the worker also checks the server now and then.
    for (let seat = 0; seat < 8; seat++) {
      queries.mockClear()
      const { roundTrips } = await proxy.count(async () => {
        const order = await shop.order(`A${seat}`)
        await eventually('the job waits', async () => (await jobs('waits_until = due_at')) === 1)
        await shop.pay(order)
        await shop.deliver([lastEvent(shop)])
        await eventually('the notice is sent', async () => (await jobs("expires_at = 'infinity'")) === 0)
      })
      // Three claims suffice, but a notification that comes during one causes another.
      const claims = queries.mock.calls.filter(([query]) => String(Object(query).text).includes('job.claim_due'))
      counts.push(roundTrips - claims.length)
    }
    await observer.end()
    expect([shop.merchant.notices.length, Math.min(...counts) <= 21], counts.join()).toEqual([8, true])
  })

  test('gives its client the secret without storing it, and is sold only after 3-D Secure', async () => {
    const { shop, order } = await waiting('pm_card_threeDSecure2Required')
    const intent = shop.intentOf(order)
    await shop.deliver()
    await shop.work(10)
    expect(await shop.read(order, '?secret')).toEqual({ state: 'held', clientSecret: intent.client_secret })
    shop.standIn.decide(intent, true)
    await shop.deliver()
    await shop.work()
    expect(await shop.books(order)).toEqual(SOLD)
    expect(await cellsWith(shop.pool, intent.client_secret)).toEqual([])
  })

  test('keeps its seat from others for 15 minutes, and cannot be paid after that', async () => {
    const { shop, order } = await waiting()
    const second = await shop.order()
    await shop.work(10)
    expect(await shop.read(second)).toMatchObject({ state: 'sold-out' })
    await shop.work(6)
    expect(await shop.books(order)).toEqual(UNPAID)
    await expect(shop.pay(order)).rejects.toMatchObject({ code: 'payment_intent_unexpected_state' })
    const third = await shop.order('A1', 'tap-1')
    expect(await shop.order('A1', 'tap-1')).toBe(third)
    await shop.work()
    expect(await shop.read(third)).toMatchObject({ state: 'held' })
  })

  test('is reported to the merchant with a signature, under the same id after a failure', async () => {
    const { shop, order } = await waiting('pm_card_visa')
    shop.merchant.failures.push(503)
    await shop.deliver()
    await shop.workUntil('all jobs have ended', async () => (await shop.left()).length === 0)
    const { notices } = shop.merchant
    expect(notices.map(({ body }) => JSON.parse(body))).toEqual(Array(2).fill({ type: 'order.sold', order }))
    for (const { headers, body } of notices) {
      const signed = [notices[0]?.headers['webhook-id'], headers['webhook-timestamp'], body].join('.')
      expect(headers['webhook-signature']).toBe(
        `v1,${createHmac('sha256', MERCHANT_KEY).update(signed).digest('base64')}`,
      )
    }
  })
})

describe('a webhook', () => {
  test('that arrives before the response of its call sells the seat', async () => {
    const shop = await SeatShop.open()
    const order = await shop.order()
    shop.standIn.beforeResponse = (call) => call === CREATE && shop.pay(order).then(() => shop.deliver())
    await shop.work()
    expect(await shop.books(order)).toEqual(SOLD)
  })

  test('that arrives again, also under a new id after the sale, refunds nothing', async () => {
    const { shop, order } = await waiting('pm_card_visa')
    await Promise.all([shop.deliver(), shop.deliver()])
    await shop.work()
    expect(await shop.deliver([{ ...lastEvent(shop), id: 'evt_again' }])).toEqual([200])
    await shop.work(DAY)
    expect(await shop.books(order)).toEqual(SOLD)
    expect(typesOfNotices(shop)).toEqual(['order.sold'])
  })

  test('in the thin style sells the seat, and its snapshot refunds nothing', async () => {
    const { shop, order } = await waiting('pm_card_visa')
    for (const events of [shop.standIn.thinEvents, shop.standIn.events]) {
      expect(new Set(await shop.deliver(events))).toEqual(new Set([200]))
      await shop.work()
      expect(await shop.books(order)).toEqual(SOLD)
    }
  })

  test.for(['before', 'after'])('about a declined card, %s that of the second card, changes nothing', async (when) => {
    const { shop, order } = await waiting()
    await expect(shop.pay(order, 'pm_card_visa_chargeDeclined')).rejects.toMatchObject({ code: 'card_declined' })
    await shop.pay(order)
    for (const event of when === 'before' ? shop.standIn.events : shop.standIn.events.toReversed()) {
      await shop.deliver([event])
      await shop.work()
    }
    expect(await shop.books(order)).toEqual(SOLD)
  })

  test('is not needed for the refund, and makes no second one if it arrives days later', async () => {
    const { shop, order } = await waiting('pm_card_visa')
    await shop.work(16)
    expect(await shop.books(order)).toEqual(REFUNDED)
    await shop.work(3 * DAY)
    expect(Math.max(...(await shop.deliver()))).toBeLessThan(300)
    await shop.work()
    // The stand-in would refuse a second refund, and its job would be left.
    expect(await shop.books(order)).toEqual(REFUNDED)
    expect(typesOfNotices(shop)).toEqual([])
  })

  test.for([
    { isPaid: true, end: REFUNDED },
    { isPaid: false, end: UNPAID },
  ])('is not needed for a payment that is decided days after the release: $end.money', async ({ isPaid, end }) => {
    const { shop, order } = await waiting()
    shop.intentOf(order).status = 'processing'
    await shop.work(16)
    await shop.work(3 * DAY)
    expect(await shop.books(order)).toEqual({
      seat: 'released',
      money: 'processing',
      left: ['payment.refund processing'],
    })
    shop.standIn.decide(shop.intentOf(order), isPaid)
    await shop.work(DAY)
    expect(await shop.books(order)).toEqual(end)
  })

  test('leaves the payment of a resolved order to the operator, who may have refunded it', async () => {
    const { shop, order } = await waiting('pm_card_visa')
    const paid = lastEvent(shop)
    await shop.admin.resolve({ scope: 'seat.checkout', key: order, final: true }, notApplied(), ACT)
    expect(await shop.deliver([paid])).toEqual([500])
    await shop.work()
    expect(await shop.books(order)).toMatchObject({
      money: 'succeeded',
      left: expect.arrayContaining([expect.stringMatching(/^open/)]),
    })
    await shop.refund(order)
    await shop.work()
    expect(await shop.deliver([paid])).toEqual([200])
    await shop.work()
    expect(shop.standIn.refunds).toHaveLength(1)
  })

  test('about an unknown order or refund is retried and listed, and one about another product is ignored', async () => {
    const { shop } = await waiting('pm_card_visa')
    const paid = lastEvent(shop)
    const about = (id: string, metadata: Record<string, string>) => ({
      ...paid,
      id,
      data: { object: { ...paid.data.object, metadata } },
    })
    await shop.work(16)
    shop.standIn.bounce({ ...(shop.standIn.refunds[0] as Refund), id: 're_of_the_dashboard' })
    const events = [about('evt_other', {}), about('evt_unknown', { seat_order: 'unknown' }), lastEvent(shop)]
    expect(await shop.deliver(events)).toEqual([200, 500, 500])
    await shop.deliver([...events, ...events, ...events])
    await shop.work(1)
    const { standstills } = await shop.admin.standstills()
    expect(standstills).toMatchObject([{ name: 'webhook.stripe', count: 2 }])
  })
})

describe('a cancel', () => {
  test('before the first step ends the polling of the browser', async () => {
    const shop = await SeatShop.open()
    const order = await shop.order()
    expect(await shop.read(order)).toMatchObject({ state: 'pending' })
    await shop.cancel(order)
    expect(await shop.read(order)).toMatchObject({ state: 'released' })
  })

  test('before the payment releases the seat and closes the PaymentIntent', async () => {
    const { shop, order } = await waiting()
    await shop.cancel(order)
    await shop.work()
    expect(await shop.books(order)).toEqual(UNPAID)
  })

  test.for(['before', 'after'])('directly %s the webhook refunds once', async (when) => {
    const { shop, order } = await waiting('pm_card_visa')
    if (when === 'after') await shop.deliver()
    expect(await shop.cancel(order)).toBe('cancelling')
    await shop.deliver()
    await shop.work()
    expect(await shop.books(order)).toEqual(REFUNDED)
  })

  test('after an early webhook refunds, and nothing is listed', async () => {
    const shop = await SeatShop.open()
    const order = await shop.order()
    shop.standIn.beforeResponse = async (call) => {
      if (call !== CREATE) return
      await shop.pay(order)
      await shop.deliver()
      await shop.cancel(order)
    }
    await shop.workUntil('the refund is made', () => shop.standIn.refunds.length > 0)
    expect(await shop.books(order)).toEqual(REFUNDED)
  })

  test('after the sale changes nothing', async () => {
    const { shop, order } = await waiting('pm_card_visa')
    await shop.deliver()
    await shop.work()
    expect(await shop.cancel(order)).toBe('decided')
    await shop.work()
    expect(await shop.books(order)).toEqual(SOLD)
  })
})

describe('a pause', () => {
  test('of checkouts opens no payment, and keeps a webhook beyond the deadline', async () => {
    const { shop, order } = await waiting('pm_card_visa')
    await shop.admin.pause({ kind: 'seat.checkout' }, ACT)
    const next = await shop.order('A2')
    await shop.work(60)
    await shop.deliver()
    await shop.work()
    expect([await shop.read(order), await shop.read(next)]).toMatchObject([{ state: 'held' }, { state: 'pending' }])
    expect(shop.standIn.intents).toHaveLength(1)
    await shop.admin.resume({ kind: 'seat.checkout' }, ACT)
    await shop.work()
    expect(await shop.books(order)).toEqual({ ...SOLD, left: ['seat.checkout processing'] })
    expect(await shop.read(next)).toMatchObject({ state: 'held' })
  })

  test('of refunds does not delay the release, and a late webhook joins the waiting refund', async () => {
    const { shop, order } = await waiting('pm_card_visa')
    await shop.admin.pause({ kind: 'payment.refund' }, { ...ACT, forMs: 3_600_000 })
    await shop.work(16)
    await shop.deliver()
    expect(await shop.books(order)).toEqual({
      seat: 'released',
      money: 'succeeded',
      left: ['payment.refund processing'],
    })
    await shop.work(60)
    expect(await shop.books(order)).toEqual(REFUNDED)
  })
})

test.for<Fault>(['throttled', 'response lost', '500 before the work', '500 after the work'])(
  'there is one payment and one refund although each first call fails: %s',
  async (fault) => {
    const shop = await SeatShop.open()
    const failed: string[] = []
    shop.standIn.faultOf = (call) => {
      if (failed.includes(call) || call.endsWith('/confirm')) return undefined
      failed.push(call)
      return fault
    }
    const order = await shop.order()
    const offered = 'select from orders where payment is not null'
    await shop.workUntil('the payment is open', async () => (await shop.pool.query(offered)).rowCount === 1)
    await shop.pay(order)
    await shop.work(16)
    await shop.workUntil('all jobs have ended', async () => (await shop.left()).length === 0)
    expect(await shop.books(order)).toEqual(REFUNDED)
    expect(shop.standIn.intents).toHaveLength(fault === '500 after the work' ? 2 : 1)
    expect(failed).toEqual(expect.arrayContaining([CREATE, REFUND]))
  },
)

test('a second process starts while a transaction has written to every table', async () => {
  const { shop } = await waiting()
  const tables = "select format('%I.%I', schemaname, tablename) from pg_tables where schemaname = any($1)"
  const { rows } = await shop.pool.query(tables, [['public', 'effectively_once']])
  const writer = await shop.pool.connect()
  onTestFinished(() => writer.release(true))
  await writer.query(`begin; lock table ${rows.map(({ format }) => format).join()} in row exclusive mode`)
  await expect(shop.startAnother()).resolves.toBeUndefined()
})
