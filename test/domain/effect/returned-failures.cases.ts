/** Failures that a call returns. The cases hold on every store. */
import { expect, test, vi } from 'vitest'
import { type EffectOptions, found, type LiveOp, notApplied, rejected } from '../../../src/index.ts'
import { ACT, CANCELLED, DOWN, down, type Shop } from '../job/cancel/cancel.cases.ts'
import { answer, keyOf, listed, SOON, stateOf, WAITS } from './failure-setup.ts'

type Returned = { readonly data: { readonly id: string } | null; readonly error: object | null }
type Options = Partial<EffectOptions<null, Returned>>

const PAID: Returned = { data: { id: 'ch_1' }, error: null }
const failure = (statusCode: number): Returned => ({ data: null, error: { statusCode, name: 'no' } })
const facts = { amount: 900, currency: 'EUR' }
const DELIVERIES = ['keyed', 'at-most-once', 'at-least-once'] as const

const effect = (op: LiveOp<unknown>, name: string, options: Options) =>
  op.effect(name, { request: null, facts, delivery: 'keyed', key: `${op.key}-${name}`, call: () => PAID, ...options })

/** An `at-least-once` call without a key of its own has no intent. */
const withDelivery = (delivery: (typeof DELIVERIES)[number]): Options => ({
  delivery,
  ...(delivery === 'at-least-once' && { key: undefined }),
})

export function returnedFailureCases(open: () => Shop): void {
  function order(options: Options, after = (_op: LiveOp<unknown>, result: Returned): unknown => result) {
    const shop = open()
    const kind = shop.define(async (op) => await after(op, await effect(op, 'charge', options)), SOON)
    const refusals = (of = 'effect-refused') =>
      shop.warnings.filter(({ code }) => code === of).map(({ message }) => message)
    return { shop, kind, refusals, run: () => kind.run(shop.job, WAITS) }
  }
  const inTurn = (...answers: readonly Returned[]) => {
    const left = [...answers]
    return vi.fn(() => (left.length > 1 ? left.shift() : left[0]) as Returned)
  }

  test.for([408, 409, 429, 500])('a returned %i is retried', async (status) => {
    expect(await order({ call: inTurn(failure(status), PAID) }).run()).toMatchObject({ value: PAID })
  })

  test.for(DELIVERIES)('a returned refusal of a call that is %s stays its result, and is logged', async (delivery) => {
    const call = inTurn(failure(422))
    const { run, refusals } = order(
      { call, ...withDelivery(delivery) },
      vi.fn((_, result) => result).mockRejectedValueOnce(DOWN),
    )
    await expect(run()).rejects.toBe(DOWN)
    expect([await run(), call.mock.calls.length]).toMatchObject([{ value: failure(422) }, 1])
    expect(refusals()).toEqual([expect.stringContaining('HTTP 422')])
  })

  test.for([401, 403])('a returned %i stays the result, and is logged as needing a person', async (status) => {
    const { run, refusals } = order({ call: inTurn(failure(status), PAID) })
    expect([await run(), refusals('effect-denied')]).toMatchObject([
      { value: failure(status) },
      [expect.stringContaining('a person')],
    ])
  })

  test('a returned 409 of a call without a key stays the result', async () => {
    const { run } = order({ call: inTurn(failure(409), PAID), ...withDelivery('at-least-once') })
    expect(await run()).toMatchObject({ value: failure(409) })
  })

  test.for<[string, number, Options, Returned]>([
    ['refused', 503, { classify: () => 'refused' }, failure(503)],
    ['applied', 503, { classify: () => 'applied' }, failure(503)],
    ['transient', 401, { classify: () => 'transient' }, PAID],
  ])('classify can call a returned failure %s', async ([, status, options, value]) => {
    expect(await order({ call: inTurn(failure(status), PAID), ...options }).run()).toMatchObject({ value })
  })

  test('declined still judges a returned refusal', async () => {
    const { run, refusals } = order({ call: () => failure(400), declined: ({ error }) => error !== null })
    expect([await run(), refusals()]).toMatchObject([{ state: 'rejected', rejection: { codes: ['DECLINED'] } }, []])
  })

  test('a returned refusal that keep cannot read is thrown', async () => {
    const { run } = order({ call: () => failure(422), keep: ({ data }) => (data as { id: string }).id })
    expect(await run()).toMatchObject({ state: 'rejected', rejection: { status: 422 } })
  })

  test.for([401, 422])('a returned %i does not end the doubt of a lost response', async (status) => {
    const { run } = order({ call: inTurn(answer(504), failure(status), PAID) })
    expect(await run()).toMatchObject({ value: PAID })
  })

  test('a stored result that looks like a returned failure is replayed', async () => {
    const { shop, run } = order({ delivery: 'at-most-once', call: () => answer(504) })
    await expect(run()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    await shop.once.admin.resolve(await keyOf(shop), found(failure(503)), ACT)
    expect(await run()).toMatchObject({ value: failure(503) })
  })

  test.for(DELIVERIES)('a cancel neither refunds nor lists a refused charge that is %s', async (delivery) => {
    const shop = open()
    const undo = shop.once.defineRefund(`refund-${shop.name.key}`, { handler() {} })
    const options = {
      call: () => failure(402),
      keep: ({ data }: Returned) => data?.id,
      undo,
      ...withDelivery(delivery),
    }
    const kind = shop.define((op) => effect(op, 'charge', options).then(down), { failuresMax: 1 })
    await expect(kind.run(shop.job)).rejects.toBe(DOWN)
    await kind.cancel(shop.name)
    await shop.work(kind)
    expect([await kind.run(shop.job), await listed(shop)]).toMatchObject([CANCELLED, []])
    expect((await shop.steps()).map(({ name }) => name)).not.toContain('charge:undo')
  })

  test('an operator who ends the job gets no entry for its refused charge', async () => {
    const { shop, run } = order({ call: () => failure(402) }, down)
    await expect(run()).rejects.toBe(DOWN)
    expect(await shop.once.admin.resolve(shop.name, notApplied(), ACT)).toBe('resolved')
    expect([(await stateOf(shop))?.state, await listed(shop)]).toEqual(['rejected', []])
  })

  test.for([401, 422])('a refund that returns a %i leaves its charge listed, also in a replay', async (status) => {
    const afterRefund = vi.fn().mockRejectedValueOnce(DOWN)
    const { shop, run } = order({}, (op) => {
      op.onRejected('refund', () => effect(op, 'refund', { call: () => failure(status) }).then(afterRefund))
      return rejected('sold out')
    })
    await expect(run()).rejects.toThrow()
    expect([await run(), await listed(shop)]).toMatchObject([{ state: 'rejected' }, [true]])
  })

  test('a webhook that contradicts a returned refusal lists the charge', async () => {
    const { shop, run } = order({ call: () => failure(402) })
    await run()
    expect(await shop.once.admin.resolve(await keyOf(shop), found(PAID), ACT)).toBe('unaccounted')
  })
}
