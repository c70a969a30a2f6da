/** The option `undo` of a step. The cases hold on every store. */
import { expect, test } from 'vitest'
import { idempotency } from '../../../../src/adapters/frameworks/fetch/index.ts'
import { type LiveOp, notApplied, rejected } from '../../../../src/index.ts'
import { orderOf, type Refund, refundOf, workAll, YEAR_MS } from '../../payment/refund-shop.ts'
import { ACT, down, Gate, type Shop } from '../cancel/cancel.cases.ts'
import { call, inOrder, listed, MONEY } from '../ending/left.cases.ts'

type Op = LiveOp<unknown>

export const charge =
  (undo: Refund, more: object = {}) =>
  (op: Op): Promise<unknown> =>
    op.effect('charge', {
      ...MONEY,
      request: null,
      delivery: 'keyed',
      call: (_request: null, { idempotencyKey }: { readonly idempotencyKey: string }) => ({ id: 'A', idempotencyKey }),
      undo,
      ...more,
    })
const rest = (op: Op) => op.sleep('rest', YEAR_MS)
const refused = (status: number) => call('other', { call: () => Response.json({}, { status }) })

export function undoCases(open: () => Shop): void {
  test('each undo gets the stored result of its step, runs once, and the last one first', async () => {
    const shop = open()
    const kind = orderOf(shop, async (op) => {
      const undo = (_context: unknown, result: unknown) => shop.apply(JSON.stringify(result))
      await op.transaction('hold', () => false, { undo: op.fence === 1n ? down : undo })
      const seats = await op.transaction('sell', () => ['A1'], { undo })
      seats.pop()
      await op.transaction('ship', down, { undo }).catch(() => {})
      return rejected('NO')
    })
    await expect(kind.run(shop.job)).rejects.toThrow('down')
    await shop.once.admin.redrive(shop.name, ACT)
    expect([(await kind.run(shop.job)).state, shop.done]).toEqual(['rejected', ['["A1"]', 'false']])
  })

  test.for([
    ['cancel', ['A'], []],
    ['resolve', [], ['charge resolved']],
  ] as const)('after a %s a charge with undo is refunded %j, and listed %j', async ([act, refunds, entries]) => {
    const shop = open()
    const kind = orderOf(shop, inOrder(charge(refundOf(shop)), rest))
    await kind.add(null)
    await workAll(shop)
    await (act === 'cancel' ? kind.cancel(shop.name.key) : shop.once.admin.resolve(shop.name, notApplied(), ACT))
    await workAll(shop)
    expect([shop.done, await listed(shop)]).toEqual([refunds, entries])
  })

  test('a charge that finishes after the decline of its sibling is refunded', async () => {
    const [shop, gate] = [open(), new Gate()]
    const slow = charge(refundOf(shop), { call: () => gate.pass().then(() => ({ id: 'A' })) })
    const both = (op: Op) => Promise.all([slow(op), gate.reached.then(() => refused(402)(op))]).finally(gate.open)
    await orderOf(shop, both, { unordered: true }).add(null)
    await workAll(shop)
    expect([shop.done, await listed(shop)]).toEqual([['A'], []])
  })

  test('the start of a refund does not count as the undo of a transaction', async () => {
    const shop = open()
    const book = (op: Op) => op.transaction('book', () => {})
    await orderOf(shop, inOrder(book, charge(refundOf(shop), { facts: undefined }), refused(400))).add(null)
    await workAll(shop)
    expect(shop.done).toEqual(['A'])
    expect(await shop.once.admin.redrive(shop.name, ACT)).not.toBe('redriven')
  })

  test('a job whose stored result has no id is parked when it compensates', async () => {
    const shop = open()
    const handler = inOrder(charge(refundOf(shop), { keep: () => ({}) }), () => rejected('NO'))
    await orderOf(shop, handler, { failuresMax: 1 }).add(null)
    await workAll(shop)
    expect(await shop.once.admin.show(shop.name)).toMatchObject({ state: 'parked' })
  })

  test("a route's 4xx starts the refund for the route's tenant", async () => {
    const shop = open()
    const refund = refundOf(shop, { perTenant: true })
    const route = idempotency(shop.once, { scope: () => 'acme', mode: 'run', operation: 'pay' }, (_request, { op }) =>
      charge(refund)(op).then(() => new Response(null, { status: 422 })),
    )
    await route(new Request('http://127.0.0.1/', { method: 'POST', headers: { 'idempotency-key': shop.name.key } }))
    await workAll(shop)
    expect(shop.done).toEqual(['A of acme'])
  })
}
