/** Loops, polls, children, batches, turns and refund kinds, since release 0.5.0. */
import { expect, test } from 'vitest'
import { type LiveOnce, rejected } from '../../src/index.ts'
import { again, DAY_MS, drained, jobOf, named, refunded } from './shop.ts'

export function longLivedCases(by: () => LiveOnce<unknown>, suffix: string): void {
  test('a caught error has its class after the wait', async () => {
    class SoldOut extends Error {}
    const { work, outcome } = jobOf(
      by(),
      `classed${suffix}`,
      async (op) => {
        const error = await op.transaction('seat', again).catch((caught: unknown) => caught)
        await op.sleep('rest', DAY_MS)
        return error instanceof SoldOut
      },
      { errors: { SoldOut } },
    )
    expect([await work(), await outcome()]).toMatchObject(['succeeded', { value: true }])
  })

  test('a signal that was kept open arrives in the second round of a loop', async () => {
    const { kind, work, outcome } = jobOf(by(), `reminded${suffix}`, async (op) => {
      const round = async () => [
        await op.memo('round', again),
        (await op.waitFor('paid', { timeoutMs: DAY_MS, keepOpen: true })).timedOut,
      ]
      return [await round(), await round()]
    })
    expect([await kind.signal(named(kind.name), 'paid', 7), await work()]).toEqual(['delivered', 'succeeded'])
    expect(await outcome()).toHaveProperty('value', [
      [0, true],
      [DAY_MS, false],
    ])
  })

  test('the result of a poll is replayed', async () => {
    const { work, outcome } = jobOf(by(), `polled${suffix}`, (op) => op.waitUntil('exported', again, { timeoutMs: 0 }))
    expect([await work(), await outcome()]).toMatchObject(['succeeded', { value: { value: { url: '/7' } } }])
  })

  test('a parent gets the outcomes of the children that it has started', async () => {
    const child = by().define(`child${suffix}`, { key: (n: number) => n, handler: (_op, n) => 10 * n })
    await drained(by().worker({ kinds: [child] }))
    const { work, outcome } = jobOf(by(), `parent${suffix}`, async (op) => {
      const jobs = await op.startChildren('parts', child, [1, 2], { mayStay: true })
      return await op.waitUntil('done', () => child.outcomes(jobs), { timeoutMs: DAY_MS })
    })
    expect([await work(), await outcome()]).toMatchObject([
      'succeeded',
      { value: { value: [{ value: 10 }, { value: 20 }] } },
    ])
  })

  test('the jobs that wait for the turn of their tenant run', async () => {
    const ran: number[] = []
    const kind = by().define(`turns${suffix}`, {
      key: ({ n }: { tenant: string; n: number }) => n,
      scope: ({ tenant }) => tenant,
      limit: { perScope: 1 },
      handler: (_op, { n }) => void ran.push(n),
    })
    await drained(by().worker({ kinds: [kind] }))
    expect(ran.toSorted((one, other) => one - other)).toEqual([1, 2, 3])
  })

  test('the jobs of a batch are replayed', async () => {
    const kind = by().define(`batch${suffix}`, { key: (n: number) => n, handleBatch: again })
    expect([await kind.add(1), await kind.run(kind.job(2))]).toMatchObject(['exists', { replayed: true, value: 4 }])
  })

  test('a delivered payment is used, and an undone or late one is refunded once', async () => {
    const ids: string[] = []
    const refund = by().defineRefund(`refund${suffix}`, {
      handler: (op, { id }) => refunded(op, () => ids.push(id)),
    })
    const sale = by().define(`sale${suffix}`, {
      key: (order: string) => order,
      whenUnused: { paid: refund },
      async handler(op) {
        const paid = await op.waitFor('paid', { timeoutMs: 0 })
        return paid.timedOut ? rejected('unpaid') : paid.value
      },
    })
    await sale.deliver('unpaid', 'paid', 'pi_5')
    await drained(by().worker({ kinds: [sale, refund] }))
    expect(await sale.run(sale.job('paid'))).toMatchObject({ value: { id: 'pi_6' } })
    expect(ids.toSorted()).toEqual(['ch_5', 'pi_5'])
  })
}
