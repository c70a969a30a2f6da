/** I17: a rejected operation lists the steps that it leaves, and no others. The cases hold on every store. */
import { expect, test } from 'vitest'
import { idempotency } from '../../../../src/adapters/frameworks/fetch/index.ts'
import { identify } from '../../../../src/domain/operation/identity.ts'
import { type EffectOptions, type LiveOp, notApplied, rejected } from '../../../../src/index.ts'
import { ACT, down, ENDS_EARLY, Gate, type Shop } from '../cancel/cancel.cases.ts'
import { sendingKey } from '../sending-key.ts'

type Op = LiveOp<unknown>
type Step = (op: Op) => unknown
type More = Partial<EffectOptions<unknown, unknown>>

export const MONEY = { facts: { amount: 4200, currency: 'EUR', direction: 'in' } } as const
export const MONEY_BACK = { facts: { amount: 4200, currency: 'EUR', direction: 'refund' } } as const
const MAIL = { delivery: 'at-least-once' } as const
const refusal = (status: number, code: string) => ({ call: () => Response.json({ error: { code } }, { status }) })
const DECLINED = refusal(402, 'card_declined')
const INVALID = refusal(400, 'parameter_missing')

export function call(name: string, more: More = {}): (op: Op) => Promise<unknown> {
  const usual = { request: null, delivery: 'keyed', provider: 'stripeV1', patienceMs: 0 } as const
  return (op) => op.effect(name, { ...usual, ...more, call: sendingKey(more.call ?? (() => name)) })
}

/** Runs the steps one after the other. */
export function inOrder(...steps: Step[]): (op: Op) => Promise<unknown> {
  return async (op) => {
    let last: unknown
    for (const step of steps) last = await step(op)
    return last
  }
}

export function undo(name: string, ...steps: Step[]): Step {
  return (op) => op.onRejected(name, () => inOrder(...steps)(op))
}

const write =
  (name: string, work: () => unknown = () => {}) =>
  (op: Op) =>
    op.transaction(name, work)
const together =
  (...steps: Step[]) =>
  (op: Op) =>
    Promise.all(steps.map((step) => step(op)))
const soldOut = () => rejected('sold out')
const CHARGE = call('charge', MONEY)
export const REFUND: Step = undo('refund', call('refund', MONEY_BACK))

export const idOf = ({ name }: Shop): string => identify(name.scope, name.key).id

export async function listed(shop: Shop): Promise<string[]> {
  const calls = (await shop.once.admin.unaccounted({ limit: 1_000 })).filter(({ id }) => id === idOf(shop))
  return calls.map(({ effect, cause, applied }) => `${effect} ${cause}${applied ? '' : ' perhaps'}`).sort()
}

const run = (shop: Shop, handler: Step) => shop.once.run(shop.job, handler, { unordered: true })

export async function cancelAfter(shop: Shop, ...steps: Step[]): Promise<void> {
  const kind = shop.define(inOrder(...steps, write('ship', down)), { unordered: true, ...ENDS_EARLY })
  await expect(kind.run(shop.job)).rejects.toThrow()
  await kind.cancel(shop.name)
  expect(await kind.run(shop.job)).toMatchObject({ state: 'rejected' })
}

const AFTER_CANCEL: readonly [string, Step[], string[]][] = [
  ['a charge without a work', [CHARGE], ['charge']],
  ['a call without an amount', [call('voucher')], ['voucher']],
  ['a refunded charge', [CHARGE, REFUND], []],
  ['a refund that was registered later', [CHARGE, write('book'), REFUND], []],
  ['a refund that was registered after an e-mail', [CHARGE, call('mail', { mayStay: true }), REFUND], []],
  ['a refund that was registered before', [REFUND, CHARGE], []],
  ['e-mails', [call('mail', MAIL), call('sms', { mayStay: true })], []],
  ['a work that only frees the seat', [CHARGE, undo('free', write('free'))], ['charge']],
  ['a work that only apologises', [CHARGE, undo('sorry', call('sorry', MAIL))], ['charge']],
  ['a work that releases another call', [CHARGE, call('seat'), undo('free', call('free'))], ['charge']],
  ['one refund for two charges', [call('voucher', MONEY), CHARGE, REFUND], ['voucher']],
  [
    'one work with both refunds',
    [call('voucher', MONEY), CHARGE, undo('both', call('one', MONEY_BACK), call('two', MONEY_BACK))],
    [],
  ],
  [
    'a work that refunds one of two charges, and writes',
    [call('voucher', MONEY), CHARGE, undo('one', call('mail'), call('refund', MONEY_BACK))],
    ['voucher'],
  ],
  ['an earlier work that also writes', [call('hold'), undo('free', call('free'), call('mail')), CHARGE], ['charge']],
  [
    'a later work that also refunds',
    [CHARGE, call('hold'), undo('both', call('refund', MONEY_BACK), call('free'))],
    [],
  ],
  ['a work that voids the charge', [CHARGE, undo('void', call('void', { facts: { direction: 'refund' } }))], []],
  ['a work that only opens a ticket', [CHARGE, undo('undo', call('ticket'))], ['charge']],
  ['a ticket that is named like a refund', [CHARGE, undo('refund', call('refund'))], ['charge']],
  ['an undeclared call that undoes another', [call('hold'), undo('free', call('free'))], []],
  ['a refund in the first of two branches', [together(inOrder(CHARGE, REFUND), call('voucher', MONEY))], ['voucher']],
  ['a refund in the second of two branches', [together(call('voucher', MONEY), inOrder(CHARGE, REFUND))], ['voucher']],
]

const BY_ITSELF: readonly [string, Step[], string[]][] = [
  ['a success', [CHARGE], []],
  ["the handler's own rejection after a call without money", [call('customer'), soldOut], []],
  [
    'a refund whose refusal is caught',
    [call('pay'), undo('back', (op) => call('back', INVALID)(op).catch(() => {})), soldOut],
    ['pay refused'],
  ],
  [
    'an e-mail after a refused refund',
    [CHARGE, undo('back', (op) => call('back', INVALID)(op).catch(() => {}), call('mail')), soldOut],
    ['charge refused'],
  ],
  ['a decline after a voucher', [call('voucher', MONEY), call('card', DECLINED)], ['voucher declined']],
  ['a decline after a new customer', [call('customer'), call('card', DECLINED)], []],
  ['another refusal after a new customer', [call('customer'), call('card', INVALID)], ['customer refused']],
  ['a refusal after a refundable charge', [CHARGE, REFUND, call('ship', INVALID)], []],
]

const money = (name: string, amount: number, currency = 'EUR') =>
  call(name, { facts: { amount, currency, direction: 'refund' } })
const VOUCHER = call('voucher', { facts: { ...MONEY.facts, amount: 1000 } })

const AMOUNTS: readonly [string, Step[], string[]][] = [
  ['one cent less', [CHARGE, undo('back', money('refund', 4199))], ['charge']],
  ['another currency', [CHARGE, undo('back', money('refund', 4200, 'JPY'))], ['charge']],
  ['all of it, with a minus', [CHARGE, undo('back', money('refund', -4200, 'eur'))], []],
  ['two parts in one work', [CHARGE, undo('back', money('one', 4000), money('two', 200))], []],
  ['the rest in a later work', [undo('rest', money('two', 200)), CHARGE, undo('back', money('one', 4000))], []],
  ['two payments in one work', [VOUCHER, CHARGE, undo('both', money('one', 1000), money('two', 4200))], []],
  [
    'one of two payments in part',
    [VOUCHER, undo('one', money('one', 999)), CHARGE, undo('two', money('two', 4200))],
    ['voucher'],
  ],
  [
    'a part, and the refund of a call without an amount',
    [
      call('voucher', { facts: { direction: 'in' } }),
      undo('one', money('one', 1000)),
      CHARGE,
      undo('two', money('two', 4000)),
    ],
    ['charge'],
  ],
  ['a payment that may stay', [call('fee', { ...MONEY, mayStay: true }), undo('back', money('refund', 1))], []],
]

export function leftCases(open: () => Shop): void {
  test.each(AMOUNTS)('I17: a payment is listed if its refunds add up to less: %s', async (_name, steps, left) => {
    const expected = left.map((name) => `${name} partial`)
    const cancelled = open()
    await cancelAfter(cancelled, ...steps)
    expect(await listed(cancelled)).toEqual(expected)
    const sold = open()
    await run(sold, inOrder(...steps, soldOut))
    expect(await listed(sold)).toEqual(expected)
  })

  test('a refused job does not run again if its refunds add up to less than its charge', async () => {
    const shop = open()
    const kind = shop.define((op) => inOrder(CHARGE, undo('back', money('refund', 1)), call('ship', INVALID))(op))
    await kind.start(shop.job)
    await shop.work(kind)
    expect((await shop.once.admin.show(shop.name))?.refused?.state).toBe('half-done')
  })

  test('a payment whose refunds add up to less is listed if an operator skips the other works', async () => {
    const shop = open()
    const handler = inOrder(write('hold'), undo('free', down), CHARGE, undo('back', money('refund', 1)), soldOut)
    await expect(run(shop, handler)).rejects.toThrow()
    await shop.once.admin.resolve(shop.name, notApplied(), ACT)
    expect(await listed(shop)).toEqual(['charge partial'])
  })

  test.each(AFTER_CANCEL)('I17: a cancel lists exactly the calls that stay: %s', async (_name, steps, left) => {
    const shop = open()
    await cancelAfter(shop, ...steps)
    expect(await listed(shop)).toEqual(left.map((name) => `${name} cancelled`))
    expect(shop.warnings.filter(({ code }) => code === 'call-unaccounted')).toHaveLength(left.length)
  })

  test.each(BY_ITSELF)(
    'I17: an ending lists only the calls that its handler has not decided on: %s',
    async (_name, steps, left) => {
      const shop = open()
      await run(shop, inOrder(...steps))
      expect(await listed(shop)).toEqual(left)
    },
  )

  test('a route lists the voucher that a declined card leaves', async () => {
    const { once, name } = open()
    const order = inOrder(call(name.key, MONEY), call('card', DECLINED))
    const options = { scope: () => 'shop', operation: 'POST /pay', mode: 'run' } as const
    const route = idempotency(once, options, async (_request, { op }) => Response.json(await order(op)))
    await route(new Request('http://127.0.0.1/pay', { method: 'POST', headers: { 'idempotency-key': name.key } }))
    expect(await once.admin.unaccounted({ limit: 1_000 })).toContainEqual(
      expect.objectContaining({ effect: name.key, cause: 'declined' }),
    )
  })

  test("a cancel during the compensation leaves the handler's own decision as it is", async () => {
    const shop = open()
    const handler = inOrder(
      call('customer'),
      write('hold'),
      undo('free', (op) => op.fence === 1n && down()),
      soldOut,
    )
    await expect(run(shop, handler)).rejects.toThrow()
    await shop.once.admin.cancel(shop.name, ACT)
    expect([await run(shop, handler), await listed(shop)]).toMatchObject([{ rejection: 'sold out' }, []])
  })

  test.each([
    ['without a work is listed', [], ['second sibling']],
    ['with a work is not listed', [undo('free', write('free'))], []],
  ])('a step that commits after its sibling has failed, %s, also after a retry', async (_name, after, left) => {
    const [shop, gate] = [open(), new Gate()]
    const seats = together(
      write('first', down),
      inOrder(
        write('second', () => gate.pass()),
        ...after,
      ),
    )
    const refund = undo('refund', (op) => op.fence === 1n && down(), call('refund', MONEY_BACK))
    const handler = inOrder(CHARGE, refund, (op) => seats(op).catch(() => void setImmediate(gate.open)), soldOut)
    await expect(run(shop, handler)).rejects.toThrow()
    await run(shop, handler)
    expect(await listed(shop)).toEqual(left)
  })

  test('a handler that has waited for all siblings has decided on them', async () => {
    const shop = open()
    await run(shop, (op) => Promise.allSettled([write('first', down)(op), call('second')(op)]).then(soldOut))
    expect(await listed(shop)).toEqual([])
  })

  test('"not applied" lists the calls that no work has compensated yet, and its undo takes them off', async () => {
    const shop = open()
    const { admin } = shop.once
    const quiet = together(call('mail', { mayStay: true }), call('sms', { mayStay: true }), call('push', MAIL))
    const handler = inOrder(quiet, call('voucher', MONEY), undo('return', down), CHARGE, REFUND, soldOut)
    await expect(run(shop, handler)).rejects.toThrow()
    await admin.resolve(shop.name, notApplied(), ACT)
    expect(await listed(shop)).toEqual(['voucher resolved'])
    expect([await admin.undo({ resolve: shop.name }, ACT), await listed(shop)]).toEqual(['undone', []])
  })

  test('an ending whose call a person has accounted for cannot be undone', async () => {
    const shop = open()
    const { admin } = shop.once
    await expect(shop.define(inOrder(CHARGE, call('tip'), down)).run(shop.job)).rejects.toThrow()
    await admin.resolve(shop.name, notApplied(), ACT)
    const [first] = (await admin.show(shop.name))?.listed ?? []
    expect(await admin.accountFor({ providerKey: String(first?.providerKey) }, ACT)).toBe('accounted')
    expect(await admin.undo({ resolve: shop.name }, ACT)).toBe('outcomeRead')
    expect((await admin.show({ id: idOf(shop) }, { data: true }))?.payload).toContain(shop.name.key)
  })

  test('the payload names the order until its calls are accounted for, and is then erased like others', async () => {
    const shop = open()
    const { admin } = shop.once
    const id = idOf(shop)
    await cancelAfter(shop, call('voucher'), call('tip'), CHARGE, REFUND)
    const order = { kind: `order-${shop.name.key}`, otherCalls: ['charge', 'refund'] }
    const shown = await admin.show({ id }, { data: true })
    expect(shown).toMatchObject({ payload: expect.stringContaining(shop.name.key), listed: [order, order] })
    expect((await admin.timeline({ id })).next).toMatchObject([{ event: 'needsAccount' }])
    expect(await admin.erase(shop.name, ACT)).toMatchObject({ complete: false })
    expect([await admin.accountFor({ id }, ACT), await listed(shop)]).toEqual(['accounted', []])
    expect(await admin.accountFor({ id }, ACT)).toBe('notFound')
    expect(await admin.erase(shop.name, ACT)).toMatchObject({ complete: true })
    await admin.undo({ account: { providerKey: String(shown?.listed?.[0]?.providerKey) } }, ACT)
    expect(await admin.show({ id }, { data: true })).toMatchObject({ payload: undefined, listed: [{ key: null }] })
  })

  test('a bulk act closes the calls of one effect, and leaves the charge', async () => {
    const shop = open()
    const { admin } = shop.once
    const effect = shop.name.key
    await cancelAfter(shop, CHARGE, call(effect))
    await expect(admin.accountForAll({} as never, ACT)).rejects.toThrow('effect takes the name')
    expect(await admin.accountForAll({ effect, cause: 'extra' }, ACT)).toMatchObject({ total: 0 })
    expect(await admin.accountForAll({ effect }, { ...ACT, dryRun: true })).toMatchObject({ total: 1, done: 0 })
    expect(await admin.accountForAll({ effect }, ACT)).toMatchObject({ total: 1, done: 1 })
    expect(await listed(shop)).toEqual(['charge cancelled'])
  })

  test('closing all e-mails spares a charge with the same provider key', async () => {
    const shop = open()
    const { key } = shop.name
    await cancelAfter(shop, call('charge', { key }), call(key, { key }))
    const report = await shop.once.admin.accountForAll({ effect: key }, ACT)
    expect(report).toMatchObject({ done: 0, message: expect.stringContaining('share their provider key') })
    expect(await listed(shop)).toContain('charge cancelled')
  })

  test("closing an operation is refused if that would close another one's charge", async () => {
    const shop = open()
    const [{ key }, mailing] = [shop.name, { ...shop.name, scope: 'mail' }]
    await cancelAfter(shop, call('charge', { key }))
    await shop.once.run({ ...mailing, payload: null }, inOrder(call('mail', { key }), call('sms', INVALID)))
    await expect(shop.once.admin.accountFor(mailing, ACT)).rejects.toThrow('has the same provider key')
    expect(await listed(shop)).toEqual(['charge cancelled'])
  })

  test('a call that may stay is no objection to "not applied"', async () => {
    const shop = open()
    await expect(run(shop, inOrder(call('mail', { mayStay: true }), down))).rejects.toThrow()
    expect(await shop.once.admin.resolve(shop.name, notApplied(), { ...ACT, checkEvidence: true })).toBe('resolved')
  })

  test.each([
    ['in', false],
    ['refund', true],
    ['out', true],
    ['reversal', true],
  ] as const)('a job whose call with the direction %s is declined is listed: %s', async (direction, isListed) => {
    const shop = open()
    const kind = shop.define((op) => call('pay', { ...DECLINED, facts: { direction } })(op))
    await kind.start(shop.job)
    await shop.work(kind)
    expect((await shop.once.admin.show(shop.name))?.refused !== undefined).toBe(isListed)
  })

  test.each([
    ['a declared refund', MONEY_BACK, 'unread'],
    ['an undeclared call', {}, 'half-done'],
  ])('a refused job runs again only if its charge is certainly refunded: %s', async (_name, back, state) => {
    const shop = open()
    const kind = shop.define((op) => inOrder(CHARGE, undo('undo', call('refund', back)), call('ship', INVALID))(op))
    await kind.start(shop.job)
    await shop.work(kind)
    expect((await shop.once.admin.show(shop.name))?.refused?.state).toBe(state)
  })
}
