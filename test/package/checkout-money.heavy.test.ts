/** Each ending of the starter `checkout` has one answer about its money, by each of its ids, in the command and in the console. */
import { expect, test } from 'vitest'
import type { Event, Intent, Refund } from '../../examples/starters/checkout/stand-in.ts'
import { actReads, performers } from '../../tools/console/acts/index.ts'
import { stateReads } from '../../tools/console/reads/index.ts'
import { cliOn } from '../support/scenes/list.ts'
import { SeatShop } from '../support/scenes/seat-shop.ts'

type Ending = (shop: SeatShop, order: string) => Promise<unknown>

const ACT = { actor: 'ann', reason: 'ticket 7' }
const ONCE = 'was charged once: 42.00 EUR.'
const REFUNDED = `${ONCE} One refund took effect: 42.00 EUR.`
const NOT_CHARGED = 'was not charged.'
const HOLD_MINUTES = 16

const lastEvent = ({ standIn }: SeatShop) => standIn.events.at(-1) as Event
const report = (shop: SeatShop) => shop.deliver([lastEvent(shop)]).then(() => shop.work())
const sell: Ending = (shop, order) => shop.pay(order).then(() => report(shop))
const refund: Ending = (shop, order) => sell(shop, order).then(() => shop.refund(order).then(() => shop.work()))

/** The customer pays the order on a second device too. */
async function payAgain(shop: SeatShop, order: string): Promise<void> {
  const second: Intent = { ...shop.intentOf(order), id: `pi_second_${order.slice(-8)}`, status: 'processing' }
  shop.standIn.intents.push(second)
  shop.standIn.decide(second, true)
  await shop.deliver([lastEvent(shop)])
}

const ENDINGS: [string, Ending, string | RegExp][] = [
  ['still open', async () => {}, 'may have been charged. One payment may have stayed unpaid: 42.00 EUR.'],
  ['paid', sell, `${ONCE} No refund was found.`],
  [
    'declined',
    (shop, order) => shop.pay(order, 'pm_card_visa_chargeDeclined').catch(() => shop.work(HOLD_MINUTES)),
    NOT_CHARGED,
  ],
  ['abandoned', (shop) => shop.work(HOLD_MINUTES), NOT_CHARGED],
  ['cancelled', (shop, order) => shop.cancel(order).then(() => shop.work()), NOT_CHARGED],
  [
    'paid late',
    async (shop, order) => {
      await shop.pay(order)
      await shop.cancel(order)
      await report(shop)
    },
    REFUNDED,
  ],
  [
    'paid twice',
    async (shop, order) => {
      await sell(shop, order)
      await payAgain(shop, order)
      await shop.work()
    },
    /^was charged twice: 42.00 EUR and 42.00 EUR. One refund took effect: 42.00 EUR. Money went back for pi_second_\S+\.$/,
  ],
  ['refunded', refund, REFUNDED],
  [
    'refund returned',
    async (shop, order) => {
      await refund(shop, order)
      shop.standIn.bounce(shop.standIn.refunds[0] as Refund)
      expect(await shop.deliver([lastEvent(shop), shop.standIn.thinEvents.at(-1) as object])).toEqual([200, 200])
      expect(await shop.left()).toEqual(['refund failed'])
      expect(await stateReads().unaccounted(shop.admin, {})).toMatchObject([{ money: [{ reference: order }] }])
    },
    `${ONCE} One refund failed after the provider had accepted it: 42.00 EUR.`,
  ],
  ['webhook lost', (shop, order) => shop.pay(order).then(() => shop.work(HOLD_MINUTES)), REFUNDED],
  [
    'webhook lost, and refund refused',
    async (shop, order) => {
      await shop.pay(order)
      const { id, amount } = shop.intentOf(order)
      shop.standIn.refunds.push({ payment_intent: id, amount, status: 'succeeded' } as Refund)
      await shop.work(HOLD_MINUTES)
      shop.standIn.refunds.pop()
    },
    `${ONCE} One refund had no effect: 42.00 EUR.`,
  ],
]

async function waiting(shop: SeatShop, seat?: string): Promise<string> {
  const order = await shop.order(seat)
  await shop.work()
  return order
}

const inConsole = async (shop: SeatShop, text: string) =>
  ((await stateReads().search(shop.admin, { text })).money ?? []).map(({ summary }) => summary)

test.for(ENDINGS)('an order that ends as %s', async ([, end, expected]) => {
  const shop = await SeatShop.open()
  const order = await waiting(shop)
  await end(shop, order)
  const [answer = ''] = await inConsole(shop, order)
  expect(answer.replace(`${order} `, '')).toEqual(
    typeof expected === 'string' ? expected : expect.stringMatching(expected),
  )

  const cli = cliOn(String(shop.pool.options.connectionString))
  const ids = [...shop.standIn.intents, ...shop.standIn.refunds].map(({ id }) => id)
  for (const words of [[order], ['--scope', 'customer-1'], ...ids.map((id) => [id])]) {
    const text = words.at(-1) ?? ''
    expect(await inConsole(shop, text), text).toEqual([answer])
    expect((await cli('show', ...words)).out.match(/(?<=^Money +)\S.*$/gm), text).toEqual([answer])
  }
})

test('the timeline of an abandoned order says that its call has only opened a payment', async () => {
  const shop = await SeatShop.open()
  const order = await waiting(shop)
  await shop.work(HOLD_MINUTES)
  const { id = '' } = (await shop.admin.show({ scope: 'seat.checkout', key: order })) ?? {}
  const ofCall = (await actReads.story(shop.admin, { id })).entries.filter(({ name }) => name === 'open')
  expect(ofCall.at(-1)?.text).toBe('the call open opened a payment')
})

test("the search names a customer's double charge among six orders, and on a later page", async () => {
  const shop = await SeatShop.open()
  const order = await waiting(shop)
  await sell(shop, order)
  await payAgain(shop, order)
  for (let seat = 0; seat < 5; seat++) await shop.order(`B${seat}`)
  await shop.work()
  const twice = [expect.stringContaining(`${order} was charged twice`)]
  expect(await inConsole(shop, 'customer-1')).toEqual(twice)
  const page = await shop.admin.find({ scope: 'customer-1', limit: 4 })
  expect([page.money?.map(({ summary }) => summary), page.unsearched]).toEqual([twice, []])
})

test("an operator's signal takes only a payment, and none of another order", async () => {
  const shop = await SeatShop.open()
  const [sold, order] = [await waiting(shop), await waiting(shop, 'A2')]
  await sell(shop, sold)
  const { id = '' } = (await shop.admin.show({ scope: 'seat.checkout', key: order })) ?? {}
  const [own, foreign] = [shop.intentOf(order).id, shop.intentOf(sold).id]
  const asking = {
    admin: shop.admin,
    person: { name: 'ann', role: 'operator' },
    signal: new AbortController().signal,
  } as const
  const preview = (value?: string) => performers().preview(asking, { act: { act: 'signal', id, name: 'paid', value } })

  expect((await preview()).evidence.join()).toMatch(new RegExp(`opened the payment ${own}.*{"id":"…"}`))
  expect((await preview(`"${own}"`)).objections.join()).toContain('{"id":"…"}')
  expect((await preview(`{"id":"${foreign}"}`)).objections.join()).toContain('belongs to another order')
  await expect(shop.admin.signal({ id }, 'paid', { id: foreign }, ACT)).rejects.toThrow('belongs to another order')
  expect(await shop.read(order)).toMatchObject({ state: 'held' })

  await shop.pay(order)
  expect(await shop.admin.signal({ id }, 'paid', { id: own }, ACT)).toBe('delivered')
  await shop.work()
  expect([await shop.deliver([lastEvent(shop)]), await shop.read(order)]).toMatchObject([[200], { state: 'sold' }])
})
