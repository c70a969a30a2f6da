/** Work in doubt after a restore, the family of a job, and declared money, since release 0.6.0. */
import { expect, test } from 'vitest'
import { type LiveOnce, type LiveOp, rejected } from '../../src/index.ts'
import { ACT, accounted, again, DAY_MS, drained, jobOf, named } from './shop.ts'

export function familyAndMoneyCases(by: () => LiveOnce<unknown>, suffix: string): void {
  const moved = (op: LiveOp<unknown>, name: string, direction: 'in' | 'out') =>
    op.effect(name, {
      request: null,
      delivery: 'keyed',
      call: again,
      facts: { amount: 4200, currency: 'EUR', direction },
    })

  test('a job in doubt after a restore does not make an at-most-once call', async () => {
    let calls = 0
    const { work } = jobOf(by(), `doubted${suffix}`, (op) =>
      op.effect('post', { request: null, delivery: 'at-most-once', call: () => ++calls }),
    )
    expect([await work(), calls]).toEqual(['unknown', 0])
  })

  test('a parent finds its children without a key, and starts none again', async () => {
    const ran: number[] = []
    const child = by().define(`keyless${suffix}`, { handler: (_op, n: number) => ran.push(n) && 10 * n })
    await drained(by().worker({ kinds: [child] }))
    const { work, outcome } = jobOf(by(), `family${suffix}`, async (op) => {
      const jobs = await op.startChildren('parts', child, [1, 2], { mayStay: true })
      return await op.waitUntil('done', () => child.outcomes(jobs), { timeoutMs: DAY_MS })
    })
    expect([await work(), await outcome()]).toMatchObject([
      'succeeded',
      { value: { value: [{ value: 10 }, { value: 20 }] } },
    ])
    expect(ran.toSorted((one, other) => one - other)).toEqual([1, 2])
  })

  test('the child of a cancelled parent does not begin', async () => {
    const child = by().define(`orphan${suffix}`, { key: (n: number) => n, handler: again })
    await drained(by().worker({ kinds: [child] }))
    expect(await child.outcomes([child.job(1)])).toMatchObject([{ rejection: { code: 'CANCELLED' } }])
  })

  test('a cancel lists a declared transfer, and no refusal that a call has returned', async () => {
    const listed = async (name: string, handler: (op: LiveOp<unknown>) => unknown) => {
      const { work } = jobOf(by(), name + suffix, handler)
      await by().admin.cancel(named(name + suffix), ACT)
      expect(await work()).toBe('rejected')
      return await accounted(by(), name + suffix)
    }
    expect(await listed('transferred', (op) => moved(op, 'move', 'out'))).toMatchObject([{ effect: 'move' }])
    expect(await listed('returned', (op) => moved(op, 'charge', 'in'))).toEqual([])
  })

  test('a renamed refund kind does not refund a payment again', async () => {
    let refunds = 0
    const facts = { amount: 4200, currency: 'EUR', direction: 'refund' } as const
    const refund = by().defineRefund(`second-refund${suffix}`, {
      handler: (op) => op.effect('back', { request: null, delivery: 'keyed', call: () => ++refunds, facts }),
    })
    const sale = by().define(`claimed${suffix}`, {
      key: (order: string) => order,
      whenUnused: { paid: refund },
      handler: () => rejected('sold out'),
    })
    await sale.deliver('order-7', 'paid', 'ch_7')
    await drained(by().worker({ kinds: [refund] }))
    expect([refunds, await by().admin.show(refund.job({ id: 'ch_7' }))]).toMatchObject([0, { state: 'parked' }])
  })
}
