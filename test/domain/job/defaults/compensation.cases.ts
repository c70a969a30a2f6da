/** A compensation runs once, and a job never runs again without what it has given back. */
import { describe, expect, test } from 'vitest'
import { createOnce, rejected } from '../../../../src/index.ts'
import { ACT } from '../cancel/cancel.cases.ts'
import { type KindOptions, MINUTE_MS, type Op, type RunningShop } from './running.ts'

type Steps = (shop: RunningShop, op: Op) => unknown

const REFUSE = { call: () => Response.json({}, { status: 422 }) }
const euros = (direction: string, amount?: number) => ({
  facts: { direction, ...(amount && { amount, currency: 'EUR' }) },
})
const giveBack = (shop: RunningShop, op: Op, amount?: number, name = 'back') =>
  shop.keyed(op, name, euros('refund', amount))
const release = (shop: RunningShop, op: Op) => op.onRejected('release', () => shop.write(op, 'release'))

export function compensationCases(open: () => RunningShop): void {
  test.for<[string, Steps, boolean]>([
    ['the whole amount', (shop, op) => giveBack(shop, op, 4200), false],
    ['two halves', (shop, op) => giveBack(shop, op, 2100).then(() => giveBack(shop, op, 2100, 'rest')), false],
    ['an unstated amount', (shop, op) => giveBack(shop, op), false],
    ['it in op.onRejected', (shop, op) => op.onRejected('own', () => giveBack(shop, op, 4200)), false],
    ['a part', (shop, op) => giveBack(shop, op, 1000), true],
    ['nothing', () => {}, true],
    [
      'another payment in op.onRejected',
      (shop, op) =>
        shop.keyed(op, 'other', euros('in', 4200)).then(() => op.onRejected('own', () => giveBack(shop, op, 4200))),
      true,
    ],
  ])('I17: an undo refunds its call or lists it, if later steps have returned %s', async ([, later, isRefunded]) => {
    const shop = open()
    const undo = shop.once.defineRefund(`refund-${shop.name.key}`, {
      handler: (op) => shop.keyed(op, 'undo', euros('refund')),
    })
    await shop.begin(async (op) => {
      await shop.keyed(op, 'charge', { ...euros('in', 4200), undo })
      await later(shop, op)
      return rejected('sold out')
    })
    await shop.pass(MINUTE_MS)
    const id = (await shop.once.admin.show(shop.name))?.id
    const listed = (await shop.once.admin.unaccounted()).filter((call) => call.id === id)
    expect([shop.done.includes('undo'), listed.map(({ effect, cause }) => `${effect} ${cause}`)]).toEqual([
      isRefunded,
      isRefunded ? [] : ['charge repaid'],
    ])
  })

  test.for<[string, Steps, string]>([
    ['before the first step', release, 'half-done'],
    [
      'before a step with an undo',
      (shop, op) => (release(shop, op), op.transaction('seat', () => {}, { undo() {} })),
      'half-done',
    ],
    ['after its step', (shop, op) => shop.write(op, 'hold').then(() => release(shop, op)), 'unread'],
    [
      'with two steps after its step',
      (shop, op) =>
        shop
          .write(op, 'hold')
          .then(() => op.onRejected('both', () => shop.write(op, 'release').then(() => shop.alert(op)))),
      'unread',
    ],
  ])('a refused job with a compensation %s is half done only if that belongs to no step', async ([, steps, state]) => {
    const shop = open()
    const handler = async (op: Op) => {
      await steps(shop, op)
      await shop.keyed(op, 'payout', REFUSE)
    }
    await shop.begin(handler, { whenCancelled: 'compensate' })
    expect((await shop.once.admin.show(shop.name))?.refused?.state).toBe(state)
    expect(await shop.once.admin.redrive(shop.name, { ...ACT, dryRun: true })).toBe(
      state === 'unread' ? 'redriven' : 'notFound',
    )
  })

  describe('an op.onRejected before the first step, without whenCancelled', () => earlyCases(open))
}

function earlyCases(open: () => RunningShop): void {
  const answering = (shop: RunningShop) => async (op: Op) => {
    try {
      release(shop, op)
    } catch {
      // A handler that swallows the error must not go on either.
    }
    await shop.write(op, 'answer')
  }
  const deploy = (shop: RunningShop, options: KindOptions) => shop.define(answering(shop), options)
  /** Knows no kind, like the command. */
  const operator = (shop: RunningShop) => createOnce({ store: shop.store, quiet: true }).admin

  test('fails its job without parking it, which goes on after the deploy', async () => {
    const shop = open()
    await shop.begin(answering(shop), { failuresMax: 1 })
    await shop.pass(60 * MINUTE_MS)
    expect([await shop.state(), await shop.reason(), shop.done]).toEqual([
      'processing',
      expect.stringContaining('needs whenCancelled'),
      [],
    ])
    deploy(shop, { whenCancelled: 'end' })
    await shop.pass(10 * MINUTE_MS)
    expect([await shop.state(), shop.done]).toEqual(['succeeded', ['answer']])
  })

  test.for([
    ['compensate', ['release']],
    ['end', []],
  ] as const)(
    "keeps a job that is cancelled meanwhile listed, until a deploy says '%s'",
    async ([whenCancelled, done]) => {
      const shop = open()
      await shop.begin(answering(shop))
      expect(await operator(shop).cancel(shop.name, ACT)).toBe('cancelling')
      await shop.pass(MINUTE_MS)
      expect([await shop.reason(), shop.done]).toEqual([expect.stringContaining('needs whenCancelled'), []])
      deploy(shop, { whenCancelled })
      await shop.pass(10 * MINUTE_MS)
      expect([await shop.state(), shop.done]).toEqual(['rejected', done])
    },
  )

  test('is run for a job that has never begun, and is cancelled after the deploy', async () => {
    const shop = open()
    await deploy(shop, {}).start(shop.job, { delayMs: 60 * MINUTE_MS })
    const kind = deploy(shop, { whenCancelled: 'compensate' })
    await kind.cancel(shop.name)
    await shop.work(kind)
    expect([await shop.state(), shop.done]).toEqual(['rejected', ['release']])
  })

  test('lets a job go on that has stored a step', async () => {
    const shop = open()
    const handler = (op: Op) => answering(shop)(op).then(() => op.sleep('rest', MINUTE_MS))
    await shop.begin(handler, { whenCancelled: 'end' })
    shop.define(handler)
    await shop.pass(2 * MINUTE_MS)
    expect(await shop.state()).toBe('succeeded')
  })

  test('is allowed in once.run', async () => {
    const shop = open()
    expect((await shop.once.run(shop.job, answering(shop))).state).toBe('succeeded')
  })
}
