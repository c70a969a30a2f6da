/** I17: money that has moved is returned or listed, however its handler ends. The cases hold on every store. */
import { expect, test } from 'vitest'
import { idempotency } from '../../../../src/adapters/frameworks/fetch/index.ts'
import { type CallFacts, type LiveOp, notApplied, rejected } from '../../../../src/index.ts'
import { passTime } from '../../../../tools/testing/pass-time.ts'
import { orderOf, refundOf, workAll } from '../../payment/refund-shop.ts'
import { ACT, DOWN, down, type Shop } from '../cancel/cancel.cases.ts'
import { charge } from '../step/undo.cases.ts'
import { DAY_MS } from '../wait/wait.cases.ts'
import { call, idOf, inOrder, listed, MONEY, MONEY_BACK, undo } from './left.cases.ts'

type Op = LiveOp<unknown>
type Step = (op: Op) => unknown

const moves = (name: string, direction: NonNullable<CallFacts['direction']>, amount = 4200) =>
  call(name, { facts: { amount, currency: 'EUR', direction } })
const intent = (status: string) => call('charge', { ...MONEY, call: () => ({ id: 'pi_1', status }) })
const refusal = (status: number) => ({ call: () => Response.json({}, { status }) })
const write = (name: string) => (op: Op) => op.transaction(name, () => {})
const waitFor = (name: string) => (op: Op) => op.waitFor(name, { timeoutMs: DAY_MS })
const soldOut = () => rejected('sold out')
const CHARGE = moves('charge', 'in')
const GIVE_BACK = moves('give-back', 'refund')
const TRANSFER = moves('transfer', 'out')
const FORGOTTEN = ['charge rejected']

const BEFORE_REJECTION: readonly [string, Step[], string[]][] = [
  ['a charge', [CHARGE], FORGOTTEN],
  ['a charge without an amount', [call('charge', { facts: { direction: 'in' } })], FORGOTTEN],
  ['a transfer', [TRANSFER], ['transfer rejected']],
  ['a charge that is at-least-once', [call('charge', { ...MONEY, delivery: 'at-least-once' })], []],
  ['a charge that may stay', [call('charge', { ...MONEY, mayStay: true })], []],
  ['a declined charge', [(op) => call('charge', { ...MONEY, ...refusal(402) })(op).catch(() => {})], []],
  ['a refund alone', [GIVE_BACK], []],
  ['a charge and its refund', [CHARGE, write('note'), GIVE_BACK], []],
  ['a charge and a refund in two parts', [CHARGE, moves('one', 'refund', 4000), moves('two', 'refund', 200)], []],
  ['a charge and a smaller refund', [CHARGE, moves('give-back', 'refund', 4199)], ['charge partial']],
  [
    'a charge and a refused refund',
    [CHARGE, (op) => call('x', { ...MONEY_BACK, ...refusal(400) })(op).catch(() => {})],
    FORGOTTEN,
  ],
  ['a charge and an undeclared call', [CHARGE, call('refund')], FORGOTTEN],
  ['a charge and a ticket in its compensation', [CHARGE, undo('undo', call('ticket'))], FORGOTTEN],
  ['a charge and a refund in its compensation', [CHARGE, undo('undo', GIVE_BACK)], []],
  ['two charges and one refund', [moves('voucher', 'in'), CHARGE, GIVE_BACK], ['voucher rejected']],
  ['a refund before the charge', [moves('earlier', 'refund'), CHARGE], FORGOTTEN],
  ['a refund before the charge, and one after it', [moves('earlier', 'refund'), CHARGE, GIVE_BACK], []],
  [
    'a refund before the charge, and a smaller one after it',
    [moves('earlier', 'refund'), CHARGE, moves('give-back', 'refund', 1)],
    ['charge partial'],
  ],
  ['a transfer and its reversal', [TRANSFER, moves('back', 'reversal')], []],
  ['a transfer before the charge', [TRANSFER, CHARGE], [...FORGOTTEN, 'transfer rejected']],
  ['a charge, a transfer and only the refund', [CHARGE, TRANSFER, GIVE_BACK], ['transfer rejected']],
]

export function moneyCases(open: () => Shop): void {
  const stateOf = async ({ once, name }: Shop) => (await once.admin.show(name))?.state

  test.for(BEFORE_REJECTION)(
    "I17: a handler's own rejection lists the money that stays after %s",
    async ([, steps, left]) => {
      const shop = open()
      await shop.once.run(shop.job, inOrder(...steps, soldOut))
      expect(await listed(shop)).toEqual(left)
    },
  )

  test("a handler's own rejection refunds a charge with undo, and lists nothing", async () => {
    const shop = open()
    await orderOf(shop, inOrder(charge(refundOf(shop)), soldOut)).add(null)
    await workAll(shop)
    expect([shop.done, await listed(shop)]).toEqual([['A'], []])
  })

  test("a route's 4xx lists its charge", async () => {
    const { once, name } = open()
    const route = idempotency(once, { scope: () => 'shop', operation: 'POST /pay', mode: 'run' }, (_request, { op }) =>
      moves(name.key, 'in')(op).then(() => new Response(null, { status: 422 })),
    )
    await route(new Request('http://127.0.0.1/pay', { method: 'POST', headers: { 'idempotency-key': name.key } }))
    expect(await once.admin.unaccounted({ limit: 1_000 })).toContainEqual(
      expect.objectContaining({ effect: name.key, cause: 'rejected' }),
    )
  })

  test.for<[string, string, string[], Step]>([
    ['a new payment', 'paid', [], intent('requires_payment_method')],
    ['an open payment', 'paid', [], intent('requires_action')],
    ['a payment of an unknown shape', 'unused', [], CHARGE],
    ['a charge', 'approved', FORGOTTEN, CHARGE],
    ['a hold', 'approved', FORGOTTEN, intent('requires_capture')],
    ['a payment that has succeeded', 'approved', FORGOTTEN, intent('succeeded')],
    ['a payment that has succeeded', 'unused', FORGOTTEN, intent('succeeded')],
  ])('after %s and the time-out of "%s", a rejection lists %j', async ([, signal, left, pay]) => {
    const shop = open()
    await orderOf(shop, inOrder(pay, waitFor(signal), soldOut), { whenUnused: { unused: refundOf(shop) } }).add(null)
    await workAll(shop)
    await passTime(shop.once, DAY_MS)
    await workAll(shop)
    expect([await stateOf(shop), await listed(shop)]).toEqual(['rejected', left])
  })

  test.for([
    ['pi_1', []],
    ['pi_2', ['charge cancelled']],
  ] as const)('a cancel refunds the delivered payment %s, and lists of the opened pi_1: %j', async ([id, left]) => {
    const shop = open()
    const handler = inOrder(intent('requires_action'), waitFor('unused'), waitFor('shipped'))
    const kind = orderOf(shop, handler, { whenUnused: { unused: refundOf(shop) } })
    await kind.add(null)
    await kind.deliver(shop.name.key, 'unused', id)
    await workAll(shop)
    await kind.cancel(shop.name.key)
    await workAll(shop)
    expect([shop.done, await listed(shop)]).toEqual([[id], left])
  })

  test('an open payment is listed if its handler rejects after the signal', async () => {
    const shop = open()
    const kind = orderOf(shop, inOrder(intent('processing'), waitFor('paid'), soldOut))
    await kind.add(null)
    await kind.signal(shop.name.key, 'paid', { id: 'pi_1' })
    await workAll(shop)
    expect(await listed(shop)).toEqual(FORGOTTEN)
  })

  test('a success lists the open payment that it has booked unread, with its key and its payload', async () => {
    const shop = open()
    const [{ admin }, id] = [shop.once, idOf(shop)]
    const opens = call('charge', {
      ...MONEY,
      call: (_request, { idempotencyKey }) => ({
        id: 'pi_1',
        status: 'requires_action',
        key: shop.apply(idempotencyKey),
      }),
    })
    await orderOf(shop, inOrder(opens, write('book'))).add(null)
    await workAll(shop)
    expect(await admin.show({ id }, { data: true })).toMatchObject({
      state: 'succeeded',
      payload: expect.stringContaining(shop.name.key),
      listed: [{ effect: 'charge', cause: 'open', providerKey: shop.done[0] }],
    })
    expect((await admin.timeline({ id })).next).toMatchObject([{ event: 'needsAccount' }])
    expect([await admin.accountFor({ id }, ACT), await listed(shop)]).toEqual(['accounted', []])
  })

  test.for<[string, Step]>([
    ['has succeeded', intent('succeeded')],
    ['was read', async (op) => ((await intent('processing')(op)) as { status: string }).status],
  ])('a booked payment that %s is not listed', async ([, pay]) => {
    const shop = open()
    await shop.once.run(shop.job, inOrder(pay, write('book')))
    expect(await listed(shop)).toEqual([])
  })

  /** The seat is taken in the first attempt only. */
  function booking(shop: Shop, cleanUp: Step): Step {
    return async (op) => {
      await CHARGE(op)
      try {
        await op.transaction('seat', () => (op.fence === 1n ? down() : shop.apply('seat')))
      } finally {
        await cleanUp(op)
      }
    }
  }

  test.for([false, true])(
    'I12: a failure that is thrown again after a refund parks at once, and its step never runs, unordered: %s',
    async (unordered) => {
      const shop = open()
      const giveBack = call('give-back', { ...MONEY_BACK, call: () => shop.apply('refund') })
      const kind = shop.define(booking(shop, giveBack), { unordered })
      await expect(kind.run(shop.job)).rejects.toBe(DOWN)
      const parked = { state: 'parked', unfinished: { reason: expect.stringContaining('failure of step "seat"') } }
      expect(await shop.once.admin.show(shop.name)).toMatchObject(parked)
      await shop.once.admin.redrive(shop.name, ACT)
      await shop.work(kind)
      expect([await shop.once.admin.show(shop.name), shop.done]).toMatchObject([parked, ['refund']])

      const mended = shop.define((op) => Promise.resolve(booking(shop, giveBack)(op)).catch(soldOut), { unordered })
      await shop.once.admin.redrive(shop.name, ACT)
      await shop.work(mended)
      expect([await stateOf(shop), shop.done, await listed(shop)]).toEqual(['rejected', ['refund'], []])
    },
  )

  test('I12: a failure that is thrown again after the start of a refund job parks too, also after a redrive', async () => {
    const shop = open()
    const refund = refundOf(shop)
    const kind = shop.define(booking(shop, (op) => op.transaction('give-back', () => refund.add({ id: 'A' }))))
    await expect(kind.run(shop.job)).rejects.toBe(DOWN)
    for (const _redrive of [1, 2]) {
      expect(await stateOf(shop)).toBe('parked')
      await shop.once.admin.redrive(shop.name, ACT)
      await workAll(shop)
    }
    expect([await stateOf(shop), shop.done]).toEqual(['parked', ['A']])
    // Other tests redrive the parked jobs of this store.
    await shop.once.admin.resolve(shop.name, notApplied(), ACT)
  })

  test.for<[string, Step]>([
    ['only sends an alert', call('alert', { mayStay: true })],
    ['has its refund refused', (op) => call('x', { ...MONEY_BACK, ...refusal(400) })(op).catch(() => {})],
  ])('a failed step after a charge runs again if its `finally` %s', async ([, cleanUp]) => {
    const shop = open()
    const kind = shop.define(booking(shop, cleanUp))
    await expect(kind.run(shop.job)).rejects.toBe(DOWN)
    await passTime(shop.once, DAY_MS)
    expect([(await kind.run(shop.job)).state, shop.done]).toEqual(['succeeded', ['seat']])
  })

  test('a failed step after a charge runs again after a redrive, if its `finally` writes and moves no money', async () => {
    const shop = open()
    const kind = shop.define(booking(shop, write('unlock')))
    await expect(kind.run(shop.job)).rejects.toBe(DOWN)
    expect([await stateOf(shop), shop.done]).toEqual(['parked', []])
    await shop.once.admin.redrive(shop.name, ACT)
    expect([(await kind.run(shop.job)).state, shop.done]).toEqual(['succeeded', ['seat']])
  })

  test.for([
    ['in', false],
    ['reversal', true],
    [undefined, true],
  ] as const)('a job whose call with the direction %s gets a bare 402 is listed: %s', async ([direction, isListed]) => {
    const shop = open()
    await orderOf(shop, call('charge', { facts: direction && { direction }, ...refusal(402) })).add(null)
    await workAll(shop)
    expect((await shop.once.admin.show(shop.name))?.refused !== undefined).toBe(isListed)
  })

  test('a call with an amount and no direction is not sent: its job fails without being parked, until a deploy declares it', async () => {
    const shop = open()
    const pay = (facts: object) => call('charge', { facts, call: () => shop.apply('charge') })
    const deploy = (facts: object) => shop.define((op) => pay(facts)(op).catch(() => 'skipped'), { failuresMax: 1 })
    const kind = deploy({ amount: 4200, currency: 'EUR' })
    await expect(kind.run(shop.job)).rejects.toThrow('needs facts.direction')
    await passTime(shop.once, DAY_MS)
    await expect(kind.run(shop.job)).rejects.toThrow('needs facts.direction')
    const { standstills } = await shop.once.admin.standstills({ stillMs: 0, limit: 1_000 })
    expect(standstills.filter(({ name }) => name === kind.name)).toMatchObject([
      { state: 'job-fails', first: { lastError: expect.stringContaining('facts.direction') } },
    ])
    expect([await stateOf(shop), shop.done, await shop.steps()]).toEqual(['processing', [], []])
    await passTime(shop.once, DAY_MS)
    await shop.work(deploy(MONEY.facts))
    expect([await stateOf(shop), shop.done]).toEqual(['succeeded', ['charge']])
  })

  test('a work that is registered after the rejection does not run, and its step is listed', async () => {
    const shop = open()
    const { promise: woken, resolve: wake } = Promise.withResolvers<void>()
    await shop.once.run(shop.job, async (op) => {
      await write('hold')(op)
      const late = woken.then(() => op.onRejected('free', () => shop.apply('free')))
      op.onRejected('wake', () =>
        Promise.resolve()
          .then(wake)
          .then(() => late),
      )
      return soldOut()
    })
    expect([shop.done, await listed(shop)]).toEqual([[], ['hold sibling']])
  })
}
