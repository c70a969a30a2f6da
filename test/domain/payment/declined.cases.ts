/** The option `declined`. The cases hold on every store. */

import { expect, test, vi } from 'vitest'
import { type EffectOptions, found, type LiveOp, notApplied, stillUnknown } from '../../../src/index.ts'
import { readsKey } from '../../support/reads-key.ts'
import { sized } from '../../support/sized.ts'
import { answer, keyOf, listed, SOON, stateOf, WAITS } from '../effect/failure-setup.ts'
import { ACT, CANCELLED, DOWN, down, Gate, type Shop } from '../job/cancel/cancel.cases.ts'

type Options = Partial<EffectOptions<null, { id: string; status?: string; card?: { status: string } }>>

const FAILED = { id: 'tr_1', status: 'failed' }
const PAID = { id: 'tr_1', status: 'paid' }
const DECLINED = { state: 'rejected', rejection: { effect: 'charge', status: 402, codes: ['DECLINED'], id: 'tr_1' } }
const lost = () => answer(504, { 'retry-after': '0' })

const charge = (op: LiveOp<unknown>, options: Options, name = 'charge') =>
  op.effect(name, {
    request: null,
    facts: { amount: 900, currency: 'EUR', direction: 'in' },
    delivery: 'keyed',
    declined: ({ status }) => status === 'failed',
    ...options,
    call: readsKey(options.call ?? (() => FAILED)),
  })

function orderIn(shop: Shop, options: Options, after: (op: LiveOp<unknown>) => unknown = () => 'booked') {
  const kind = shop.define((op) => charge(op, options).then(() => after(op)), SOON)
  const run = () => kind.run(shop.job, WAITS)
  const end = async () => [await run(), (await shop.steps())[0]?.state, await listed(shop)]
  return { shop, kind, run, end }
}

/** A job builds on a person's proof after 30 seconds. Without `advance` the test waits for that. */
export function personsProofCase(open: () => Shop, advance: (ms: number) => void = () => {}): void {
  test('a decline from reconcile agrees with the "not applied" of a person', async () => {
    const reconcile = vi.fn(() => found(FAILED)).mockReturnValueOnce(stillUnknown())
    const { shop, run, end } = orderIn(open(), { delivery: 'reconciled', call: lost, reconcile, settleAfterMs: 0 })
    await expect(run()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    await shop.once.admin.resolve(await keyOf(shop), notApplied(), { ...ACT, checkEvidence: true })
    advance(30_000)
    expect(await end()).toMatchObject([DECLINED, 'refused', []])
  })
}

export function declinedCases(open: () => Shop): void {
  const order = (options: Options, after?: (op: LiveOp<unknown>) => unknown) => orderIn(open(), options, after)

  test('metrics get a decline as a refused call', async () => {
    const { shop, run } = order({})
    const events: object[] = []
    await run().finally(shop.once.subscribe((event) => void events.push(event)))
    expect(events).toContainEqual(expect.objectContaining({ event: 'effect.refused', declined: true }))
    expect(events).not.toContainEqual(expect.objectContaining({ event: 'effect.succeeded' }))
  })

  test.for<[string, Options]>([
    ['in the response', {}],
    ['after a lost response', { call: (_, { attempt }) => (attempt === 1 ? lost() : FAILED) }],
    ['from reconcile', { delivery: 'reconciled', call: lost, reconcile: () => found(FAILED) }],
    ['of an at-least-once call', { delivery: 'at-least-once' }],
    ['that is too large to store', { call: () => ({ ...FAILED, log: 'x'.repeat(9_000_000) }) }],
    ['that keep has moved', { call: () => ({ id: 'tr_1', card: FAILED }), keep: ({ card }) => card }],
  ])('a decline %s is stored as a refusal, and not listed', async ([, options]) => {
    expect(await order(options).end()).toMatchObject([DECLINED, 'refused', []])
  })

  test('another result reaches the handler', async () => {
    expect(await order({ call: () => PAID }).end()).toMatchObject([{ value: 'booked' }, 'done', []])
  })

  test('a decline that a person has stored becomes a refusal', async () => {
    const { shop, run, end } = order({ delivery: 'at-most-once', call: lost })
    await expect(run()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    await shop.once.admin.resolve(await keyOf(shop), found(FAILED), ACT)
    expect(await end()).toMatchObject([DECLINED, 'refused', []])
  })

  if (sized(false, false, true)) personsProofCase(open)

  test('a decline that earlier code has stored as a result throws, and is not listed', async () => {
    const declined = vi.fn<NonNullable<Options['declined']>>(() => false)
    const { run, end } = order({ declined }, down)
    await expect(run()).rejects.toBe(DOWN)
    declined.mockImplementation(({ status }) => status === 'failed')
    expect(await end()).toMatchObject([DECLINED, 'done', []])
  })

  test('a cancel asks for no refund of such a decline', async () => {
    const declined = vi.fn<NonNullable<Options['declined']>>(() => false)
    const { shop, kind, run, end } = order({ declined }, down)
    await expect(run()).rejects.toBe(DOWN)
    declined.mockImplementation(({ status }) => status === 'failed')
    await kind.cancel(shop.name)
    await shop.work(kind)
    expect(await end()).toMatchObject([CANCELLED, 'done', []])
  })

  test('a payment that earlier code has made after such a decline is listed', async () => {
    const declined = vi.fn<NonNullable<Options['declined']>>(() => false)
    const { end, run } = order({ declined }, (op) => charge(op, { call: () => PAID }, 'again').then(down))
    await expect(run()).rejects.toBe(DOWN)
    declined.mockImplementation(({ status }) => status === 'failed')
    expect(await end()).toMatchObject([DECLINED, 'done', [true]])
  })

  test.for([
    [FAILED, []],
    [PAID, [true]],
  ] as const)('I11: the webhook %j during a declined call lists %j', async ([proof, calls]) => {
    const gate = new Gate()
    const { shop, end } = order({ call: () => gate.pass().then(() => FAILED) })
    const ended = end()
    await gate.reached
    await shop.once.admin.resolve(await keyOf(shop), found(proof), ACT)
    gate.open()
    expect(await ended).toMatchObject([DECLINED, 'refused', calls])
  })

  test('a decline that arrives after its repeat is not an extra charge', async () => {
    const gate = new Gate()
    const { shop, run } = order({ call: () => gate.pass().then(() => FAILED), timeoutMs: 1, patienceMs: 0 })
    expect(await run().catch(run)).toMatchObject(DECLINED)
    gate.open()
    await shop.once.stop()
    expect(await listed(shop)).toEqual([])
  })

  test('a cancel after caught declines asks for no refund', async () => {
    const shop = open()
    const kind = shop.define(async (op) => {
      for (const name of ['charge-1', 'charge-2']) await charge(op, {}, name).catch(() => {})
      await op.sleep('rest', 86_400_000)
    })
    await kind.start(shop.job)
    await shop.work(kind)
    await kind.cancel(shop.name)
    await shop.work(kind)
    expect([await kind.run(shop.job), await listed(shop)]).toMatchObject([CANCELLED, []])
  })

  test('a declined refund parks its job, because the money is still owed', async () => {
    const shop = open()
    const kind = shop.define((op) => charge(op, { facts: { direction: 'refund' } }, 'refund'), { whenRefused: 'park' })
    await kind.start(shop.job)
    await shop.work(kind)
    expect(await stateOf(shop)).toMatchObject({ state: 'parked' })
  })

  test.for<[string, Options]>([
    ['a field', { keep: ({ id }) => ({ id }) }],
    ['all fields', { keep: ({ id }) => id }],
    [
      'a nested field',
      {
        call: () => ({ id: 'tr_1', card: FAILED }),
        keep: () => ({ card: {} }),
        declined: ({ card }) => card?.status === 'failed',
      },
    ],
  ])('nothing is booked if keep drops %s that declined reads', async ([, options]) => {
    const { run } = order(options)
    await expect(run()).rejects.toThrow('keep has dropped')
    await expect(run()).rejects.toBeDefined()
  })

  test.for<[string, NonNullable<Options['declined']>]>([
    ['JSON', () => JSON.parse('')],
    ['without a promise', down as never],
    ['a field that the result lacks', ({ card }) => card?.status !== 'paid'],
  ])('a faulty declined fails with "%s", and mended code gets the stored payment', async ([words, faulty]) => {
    const [call, declined] = [vi.fn(() => PAID), vi.fn(faulty)]
    const { run } = order({ call, declined })
    await expect(run()).rejects.toThrow(words)
    declined.mockImplementation(() => false)
    expect([(await run()).value, call.mock.calls.length]).toEqual(['booked', 1])
  })
}
