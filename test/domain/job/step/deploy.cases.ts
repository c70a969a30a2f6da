/** A deploy meets jobs that wait. The cases hold on every store. */
import { expect, test } from 'vitest'
import { type LiveOp, providers } from '../../../../src/index.ts'
import { orderOf, workAll } from '../../payment/refund-shop.ts'
import { ACT, down, ENDS_EARLY, type Shop } from '../cancel/cancel.cases.ts'
import { call, inOrder, listed, MONEY, MONEY_BACK } from '../ending/left.cases.ts'
import { passDays, rest, stateOf } from '../wait/loop.cases.ts'

type Op = LiveOp<unknown>
type Step = (op: Op) => unknown

const CHANGED = 'parked STEP_CHANGED'
const nothing = () => {}
const memo = (name: string) => (op: Op) => op.memo(name, () => 1)
const write = (name: string) => (op: Op) => op.transaction(name, nothing)
const mail = (request: number, more: object = {}) =>
  call('mail', { request, mayStay: true, provider: 'generic', ...more })
const both = (more: object): [Step, Step] => [mail(1, more), mail(2, more)]

const CHANGES: readonly (readonly [string, string, Step, Step])[] = [
  ['a dropped memo', 'succeeded', inOrder(memo('a'), write('b'), memo('c')), write('b')],
  ['a renamed memo', CHANGED, memo('a'), memo('b')],
  ['a dropped transaction', CHANGED, write('a'), nothing],
  ['a changed mail', 'succeeded', ...both({})],
  ['a changed call that is at-least-once', 'succeeded', ...both({ mayStay: false, delivery: 'at-least-once' })],
  [
    'a changed mail with its own profile',
    'succeeded',
    ...both({ provider: { ...providers.generic, name: 'acme-pay' } }),
  ],
  ['a changed call that may not stay', CHANGED, ...both({ mayStay: false })],
  ['a changed call to a payment provider', CHANGED, ...both({ provider: 'stripeV1' })],
  ['a changed call with a copy of its profile', CHANGED, ...both({ provider: { ...providers.adyen, name: 'ours' } })],
  ['a changed call with a direction', CHANGED, ...both({ facts: { direction: 'in' } })],
  ['a payment that becomes a mail', CHANGED, mail(1, MONEY), mail(2)],
]

export function deployCases(open: () => Shop): void {
  /** Defines the kind anew, which `once.work` then takes. */
  const deploy = (shop: Shop, handler: Step, more: object = {}) => orderOf(shop, handler, { failuresMax: 1, ...more })

  async function asleep(handler: (shop: Shop) => Step, more: object = {}) {
    const shop = open()
    await deploy(shop, handler(shop), more).add(null)
    await workAll(shop)
    return shop
  }

  test.for(CHANGES)('after %s a sleeping job is %s', async ([, end, before, after]) => {
    for (const unordered of [false, true]) {
      const shop = await asleep(() => inOrder(before, rest, write('last')), { unordered })
      deploy(shop, inOrder(after, rest, write('last')), { unordered })
      await passDays(shop, 1)
      expect(await stateOf(shop), `unordered: ${unordered}`).toBe(end)
    }
  })

  test('without an order, a new first use of a name does not repeat the stored one', async () => {
    const later = (shop: Shop) =>
      inOrder(
        (op) => op.sleep('none', 0),
        (op) => op.transaction('pay', () => shop.apply('pay')),
        rest,
      )
    const shop = await asleep(later, { unordered: true })
    deploy(shop, inOrder(write('pay'), later(shop)), { unordered: true })
    await passDays(shop, 1)
    expect([shop.done, await stateOf(shop)]).toEqual([['pay'], CHANGED])
  })

  /** A `catch` that swallowed the mismatch would call the second provider. */
  const sale =
    (name: string, more: Step = nothing) =>
    (shop: Shop): Step =>
      inOrder(
        (op) =>
          call(name, { ...MONEY, call: () => shop.apply('charge') })(op).catch(() =>
            call('other', { call: () => shop.apply('second provider') })(op),
          ),
        (op) =>
          op.onRejected(`undo-${name}`, () => call('refund', { ...MONEY_BACK, call: () => shop.apply('refund') })(op)),
        more,
        rest,
        (op) => op.transaction('sell', () => shop.apply('sell')),
      )
  const listing = (shop: Shop, handlers: readonly Step[], more: object = {}) =>
    deploy(shop, nothing, { version: 2, earlier: { 1: handlers }, ...more })

  test.for([
    ['an added step', sale('charge', write('remind')), false],
    ['a renamed charge', sale('pay'), false],
    ['a renamed charge without an order', sale('pay'), true],
  ] as const)('after %s a list in earlier sells or refunds the jobs of both shapes', async ([, newer, unordered]) => {
    for (const shape of [sale('charge'), newer]) {
      for (const end of ['sell', 'refund']) {
        const shop = await asleep(shape, { unordered })
        const kind = listing(shop, [newer(shop), sale('charge')(shop)], { unordered })
        if (end === 'refund') await kind.cancel(shop.name.key)
        await passDays(shop, 1)
        expect([shop.done, await listed(shop)]).toEqual([['charge', end], []])
      }
    }
  })

  test('a job that fits no handler of the list takes no step', async () => {
    const shop = await asleep(sale('charge'))
    listing(shop, [sale('pay')(shop), sale('bill')(shop)])
    await passDays(shop, 1)
    expect([shop.done, await stateOf(shop)]).toEqual([['charge'], CHANGED])
  })

  test.for(['reject', 'park'])('a refusal that only the second handler catches does not %s', async (whenRefused) => {
    const refused = call('charge', { call: () => Response.json({}, { status: 400 }) })
    const catching = inOrder((op) => refused(op).catch(nothing), rest)
    const shop = await asleep(() => catching)
    listing(shop, [inOrder(refused, rest), catching], { whenRefused })
    await passDays(shop, 1)
    expect(await stateOf(shop)).toBe('succeeded')
  })

  test('a compensation goes on with the handler that began it', async () => {
    const withUndo = (shop: Shop, work: () => unknown) =>
      inOrder((op) => op.onRejected('first', work), sale('charge')(shop))
    const shop = await asleep((own) => withUndo(own, down), ENDS_EARLY)
    await deploy(shop, withUndo(shop, down), ENDS_EARLY).cancel(shop.name.key)
    await workAll(shop)
    listing(shop, [sale('charge')(shop), withUndo(shop, () => shop.apply('first'))])
    await shop.once.admin.redrive(shop.name, ACT)
    await workAll(shop)
    expect([shop.done, await stateOf(shop)]).toEqual([['charge', 'refund', 'first'], 'rejected'])
  })

  test('a caught error whose class a deploy renames stops its job, until errors has the former name', async () => {
    class OutOfStock extends Error {}
    const handler = (shop: Shop) => async (op: Op) => {
      const error = await op.transaction('reserve', () => Promise.reject(new OutOfStock())).catch((one: Error) => one)
      await rest(op)
      shop.apply(error instanceof OutOfStock ? 'back-ordered' : 'cancelled')
    }
    const shop = await asleep(handler, { errors: { OutOfStock } })
    deploy(shop, handler(shop), { errors: { SoldOut: OutOfStock } })
    await passDays(shop, 1)
    expect([shop.done, await stateOf(shop)]).toEqual([[], CHANGED])
    deploy(shop, handler(shop), { errors: { OutOfStock, SoldOut: OutOfStock } })
    await shop.once.admin.redrive(shop.name, ACT)
    await workAll(shop)
    expect(shop.done).toEqual(['back-ordered'])
  })

  test('a worker that starts after a rollback names the version that it lacks', async () => {
    const shop = await asleep(() => rest, { version: 2 })
    deploy(shop, rest)
    await workAll(shop)
    const named = expect.stringContaining(`${shop.name.key}" of version 2`)
    expect(shop.warnings).toContainEqual(expect.objectContaining({ code: 'job-stranded', message: named }))
  })

  test('a cancel reaches the job with its scope and key, whatever its kind, but no operation of a caller', async () => {
    const shop = open()
    const { scope, key } = shop.name
    const define = (name: string) =>
      shop.once.define(`${name}-${key}`, { key: String, exactScope: scope, handler: rest })
    const [usual, urgent] = [define('usual'), define('urgent')]
    await urgent.add(key, { delayMs: 3_600_000 })
    expect([await usual.cancel(key), await stateOf(shop)]).toEqual(['cancelled', expect.stringMatching(/^rejected/)])
    const ofCaller = { scope, key: `other-${key}`, payload: null }
    await expect(shop.once.run(ofCaller, down)).rejects.toThrow()
    expect(await usual.cancel(ofCaller.key)).toBe('notFound')
    expect(await shop.once.run(ofCaller, () => 'done')).toMatchObject({ value: 'done' })
  })

  test('a call keeps a result above outcomeBytesMax over a wait', async () => {
    const list = call('list', { delivery: 'at-least-once', call: () => 'x'.repeat(450_000) })
    const shop = await asleep(() => inOrder(list, rest))
    await passDays(shop, 1)
    expect(await stateOf(shop)).toBe('succeeded')
  })
}
