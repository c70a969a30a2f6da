/** Failures that a call returns. The cases hold on every store. */
import { expect, test, vi } from 'vitest'
import {
  type AnswerKind,
  type EffectOptions,
  EffectRefused,
  found,
  type LiveOp,
  notApplied,
  rejected,
} from '../../../src/index.ts'
import { ACT, CANCELLED, DOWN, down, type Shop } from '../job/cancel/cancel.cases.ts'
import { answer, keyOf, listed, SOON, stateOf, WAITS } from './failure-setup.ts'

type Returned = { readonly data: { readonly id: string } | null; readonly error: object | null }
type Options = Partial<EffectOptions<null, Returned>>

const PAID: Returned = { data: { id: 'ch_1' }, error: null }
const failure = (statusCode: number): Returned => ({ data: null, error: { statusCode, name: 'no' } })
const facts = { amount: 900, currency: 'EUR', direction: 'in' } as const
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
    const refusals = () => shop.warnings.filter(({ code }) => code === 'effect-refused')
    return { shop, kind, refusals, run: () => kind.run(shop.job, WAITS) }
  }
  const inTurn = (...answers: readonly Returned[]) => {
    const left = [...answers]
    return vi.fn(() => (left.length > 1 ? left.shift() : left[0]) as Returned)
  }

  test.for([401, 403, 408, 409, 429, 500])('a returned %i is retried', async (status) => {
    expect(await order({ call: inTurn(failure(status), PAID) }).run()).toMatchObject({ value: PAID })
  })

  test.for(DELIVERIES)('a returned refusal of a call that is %s rejects its job', async (delivery) => {
    const [call, ship] = [inTurn(failure(422)), vi.fn()]
    const { run } = order({ call, ...withDelivery(delivery) }, ship)
    expect(await run()).toMatchObject({ state: 'rejected', rejection: { effect: 'charge', status: 422 } })
    expect([call.mock.calls.length, ship.mock.calls.length]).toEqual([1, 0])
  })

  test('a handler can catch a returned refusal, also in a replay', async () => {
    const shop = open()
    const [call, goOn] = [inTurn(failure(422)), vi.fn((error: unknown): unknown => error instanceof EffectRefused)]
    goOn.mockImplementationOnce(down)
    const kind = shop.define((op) => effect(op, 'charge', { call }).catch(goOn), SOON)
    await expect(kind.run(shop.job, WAITS)).rejects.toBe(DOWN)
    expect([await kind.run(shop.job, WAITS), call.mock.calls.length]).toMatchObject([{ value: true }, 1])
  })

  test('a returned 409 of a call without a key is retried', async () => {
    const { run } = order({ call: inTurn(failure(409), PAID), ...withDelivery('at-least-once') })
    expect(await run()).toMatchObject({ value: PAID })
  })

  test.for(['facts', 'undo'])('a returned error without a status leaves a payment with %s in doubt', async (sign) => {
    const shop = open()
    const undo = shop.once.defineRefund(`refund-${shop.name.key}`, { handler() {} })
    const call = () => ({ data: null, error: { message: 'no answer' } })
    const options = { delivery: 'at-most-once', call, ...(sign === 'undo' && { undo, facts: undefined }) } as const
    const kind = shop.define((op) => effect(op, 'charge', options), SOON)
    await expect(kind.run(shop.job, WAITS)).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  })

  test.for<[AnswerKind, number, object]>([
    ['refused', 503, { state: 'rejected' }],
    ['applied', 503, { value: failure(503) }],
    ['transient', 422, { value: PAID }],
  ])('classify can call a returned failure %s', async ([kind, status, end]) => {
    expect(await order({ call: inTurn(failure(status), PAID), classify: () => kind }).run()).toMatchObject(end)
  })

  test.for([failure(400), { data: null, error: { reason: 'no funds' } }])('declined judges %j', async (result) => {
    const { run, refusals } = order({ call: () => result, declined: ({ error }) => error !== null })
    expect([await run(), refusals()]).toMatchObject([{ state: 'rejected', rejection: { codes: ['DECLINED'] } }, []])
  })

  test('declined makes no decline of a returned 500', async () => {
    const { run } = order({ call: inTurn(failure(500), PAID), declined: ({ error }) => error !== null })
    expect(await run()).toMatchObject({ value: PAID })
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
    const kind = shop.define((op) => effect(op, 'charge', options).catch(down), { failuresMax: 1 })
    await expect(kind.run(shop.job)).rejects.toBe(DOWN)
    await kind.cancel(shop.name)
    await shop.work(kind)
    expect([await kind.run(shop.job), await listed(shop)]).toMatchObject([CANCELLED, []])
    expect((await shop.steps()).map(({ name }) => name)).not.toContain('charge:undo')
  })

  test('an operator who ends the job gets no entry for its refused charge', async () => {
    const shop = open()
    const kind = shop.define((op) => effect(op, 'charge', { call: () => failure(402) }).catch(down), SOON)
    await expect(kind.run(shop.job, WAITS)).rejects.toBe(DOWN)
    expect(await shop.once.admin.resolve(shop.name, notApplied(), ACT)).toBe('resolved')
    expect([(await stateOf(shop))?.state, await listed(shop)]).toEqual(['rejected', []])
  })

  test('a refund that returns a refusal leaves its charge listed', async () => {
    const refund = { call: () => failure(422), facts: { ...facts, direction: 'refund' } } as const
    const { shop, run } = order({}, (op) => {
      op.onRejected('refund', () => effect(op, 'refund', refund).catch(() => {}))
      return rejected('sold out')
    })
    expect([await run(), await listed(shop)]).toMatchObject([{ state: 'rejected' }, [true]])
  })

  test('a webhook that contradicts a returned refusal lists the charge', async () => {
    const { shop, run } = order({ call: () => failure(402) })
    await run()
    expect(await shop.once.admin.resolve(await keyOf(shop), found(PAID), ACT)).toBe('unaccounted')
  })
}
