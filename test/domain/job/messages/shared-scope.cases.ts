/** Signals to a job that is named through another kind with the same `exactScope`. The cases hold on every store with jobs. */
import { expect, onTestFinished, test } from 'vitest'
import type { KeyedKind, LiveOp } from '../../../../src/index.ts'
import { eventually } from '../../../support/eventually.ts'
import { keyOf } from '../../../support/scenes/card.ts'
import type { Shop } from '../cancel/cancel.cases.ts'
import { workOn } from '../family/family.cases.ts'
import { DAY_MS, event } from '../wait/wait.cases.ts'

export type Kind = KeyedKind<unknown, string, unknown>

export const OWN_KEYS: object = { encryption: { current: 'own', keys: { own: keyOf(7) }, refusePlain: true } }

const handler = async (op: LiveOp<unknown>) => await op.waitFor('paid', { timeoutMs: DAY_MS })

/** Two kinds that share their keys. */
export function pairOf({ once, name }: Shop, ofUsual: object = {}, ofUrgent: object = {}): readonly [Kind, Kind] {
  const common = { key: (id: string) => id, exactScope: name.key, handler }
  return [
    once.define(`usual-${name.key}`, { ...common, ...ofUsual }),
    once.define(`urgent-${name.key}`, { ...common, ...ofUrgent }),
  ]
}

export function sharedScopeCases(open: () => Shop): void {
  test.for([
    ['the same keys', {}, {}],
    ['keys only for the job', { encryption: null }, OWN_KEYS],
    ['keys only for the sender', OWN_KEYS, { encryption: null }],
  ] as const)('a signal reaches the job of the other kind, with %s', async ([, ofUsual, ofUrgent]) => {
    const shop = open()
    const [usual, urgent] = pairOf(shop, ofUsual, ofUrgent)
    await urgent.add('a')
    await workOn(shop, urgent)
    expect((await shop.once.transaction(event(), () => usual.signal('a', 'paid', 1))).value).toBe('delivered')
    expect([await usual.signal('a', 'paid', 1), await usual.signal('a', 'paid', 2)]).toEqual(['repeated', 'other'])
    await workOn(shop, urgent)
    expect(await urgent.outcomes(['a'])).toMatchObject([{ value: { value: 1 } }])
  })

  test("the signal wakes the worker of the job's kind", async () => {
    const shop = open()
    const [usual, urgent] = pairOf(shop)
    await urgent.add('a')
    const worker = shop.once.worker({ kinds: [urgent], pollMs: 60_000 })
    onTestFinished(() => worker.stop())
    await worker.start()
    await worker.drain()
    await usual.signal('a', 'paid', 1)
    await eventually('the job ends', async () => (await urgent.outcomes(['a'])) !== undefined, 30_000)
  })

  test("whenUnused of the job's kind decides about a payment", async () => {
    const shop = open()
    const refundBy = (name: string) =>
      shop.once.defineRefund(`${name}-${shop.name.key}`, { handler: (_op, { id }) => shop.apply(`${name} ${id}`) })
    const [wrong, right] = [refundBy('wrong'), refundBy('right')]
    const [usual, urgent] = pairOf(
      shop,
      { whenUnused: { paid: wrong, tip: wrong } },
      { whenUnused: { paid: right, fee: right } },
    )
    await urgent.add('a')
    await usual.deliver('a', 'paid', 'first')
    await usual.deliver('a', 'paid', 'second')
    await expect(usual.deliver('a', 'tip', 'third')).rejects.toThrow(`${urgent.name}.deliver takes a name`)
    await expect(usual.signal('a', 'fee', 1)).rejects.toThrow(`send it with ${urgent.name}.deliver`)
    await workOn(shop, urgent, wrong, right)
    expect([shop.done, await urgent.outcomes(['a'])]).toMatchObject([
      ['right second'],
      [{ value: { value: { id: 'first' } } }],
    ])
  })

  test('a signal reaches no transaction in that scope, and a kind without exactScope reaches no other kind', async () => {
    const shop = open()
    const [usual, urgent] = pairOf(shop)
    await shop.once.transaction({ ...usual.job('a'), payload: null }, () => 1)
    await urgent.add('b')
    expect(await usual.signal('a', 'paid', 1)).toBe('notFound')
    expect(await shop.define(handler).signal(urgent.job('b'), 'paid', 1)).toBe('notFound')
  })
}
