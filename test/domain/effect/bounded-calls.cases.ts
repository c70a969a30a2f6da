/** A call ends after eight attempts that may be billed, after its `attemptsMax`, or by a cancel. The cases hold on every store. */
import { describe, expect, test, vi } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { type EffectOptions, EffectRefused, found, type LiveOp, notApplied } from '../../../src/index.ts'
import { readsKey } from '../../support/reads-key.ts'
import { ACT, CANCELLED, down, Gate, type Shop } from '../job/cancel/cancel.cases.ts'
import { answer, type Call, keyOf, listed, POLL, prove, SOON, stateOf, WAITS } from './failure-setup.ts'

type Options = Partial<EffectOptions<null, string>>
type Op = LiveOp<unknown>

const PARKED = { code: 'OPERATION_PARKED' }
const MONEY = { facts: { amount: 4_200, currency: 'EUR', direction: 'in' } } as const

export const hang = (): Promise<never> => new Promise(() => {})

/** Unlike the body of a response, this cannot lose a race with a short time limit. */
const failWith = (status: number) => Promise.reject(Object.assign(new Error('no'), { status }))

export function model(op: Op, call: Call, options: Options = {}): Promise<string> {
  return op.effect('model', {
    request: null,
    delivery: 'at-least-once',
    patienceMs: 0,
    ...options,
    call: readsKey(call),
  })
}

async function withFallback(op: Op, call: Call, options: Options): Promise<string> {
  try {
    return await model(op, call, options)
  } catch (error) {
    if (!(error instanceof EffectRefused && error.isGivenUp)) throw error
    return await op.effect('second', { request: null, delivery: 'at-least-once', call: () => 'second' })
  }
}

/** Credits, which a rejection gives back. */
export function reserve(shop: Shop, op: Op): Promise<unknown> {
  return op.transaction('reserve', () => shop.apply('reserve'), { undo: () => shop.apply('release') })
}

/** The outcome or the error of the last of so many runs. */
async function retried(shop: Shop, handler: (op: Op) => unknown, runs: number): Promise<unknown> {
  const run = () => shop.once.run(shop.job, handler).catch((error: unknown) => error)
  for (let n = 1; n < runs; n++) await run()
  return await run()
}

const statesOf = async (shop: Shop) => (await stateOf(shop))?.steps.map(({ state }) => state)

export function boundedCallCases(open: () => Shop): void {
  describe('that may be billed', () => paidCases(open))
  describe('with attemptsMax', () => attemptsMaxCases(open))
  describe('in a cancel', () => cancelCases(open))
}

function paidCases(open: () => Shop): void {
  test('parks its operation at the eighth time-out, whatever fails in between, and a redrive allows eight more', async () => {
    const shop = open()
    const slow = vi.fn(hang)
    let calls = 0
    const call = () => (++calls % 2 === 0 ? slow() : failWith(calls % 4 === 1 ? 502 : 401))
    const handler = (op: Op) => reserve(shop, op).then(() => model(op, call, { timeoutMs: 50 }))
    expect(await retried(shop, handler, 15)).not.toMatchObject(PARKED)
    expect([await retried(shop, handler, 1), await retried(shop, handler, 1)]).toMatchObject([PARKED, PARKED])
    expect([slow.mock.calls.length, shop.done]).toEqual([8, ['reserve']])
    expect((await stateOf(shop))?.unfinished?.reason).toBe('attempt 8 of 8 of the call "model" timed out')
    await shop.once.admin.redrive(shop.name, ACT)
    expect(await retried(shop, handler, 2)).toMatchObject({ code: 'TOO_BUSY' })
    expect((await stateOf(shop))?.unfinished?.reason).toMatch(/^attempt 1 of 8/)
  })

  test("counts the handler's own time limit", async () => {
    const shop = open()
    const gate = new Gate()
    await shop.once.run(shop.job, (op) => model(op, () => gate.pass().then(hang)), { timeoutMs: 500 }).catch(() => {})
    await gate.reached
    expect((await stateOf(shop))?.unfinished?.reason).toMatch(/^attempt 1 of 8/)
  })
}

function attemptsMaxCases(open: () => Shop): void {
  test.for([
    ['at-least-once', 529, {}, 2],
    ['at-least-once', 429, {}, 2],
    ['at-least-once', 401, {}, 2],
    ['keyed', 500, { mayStay: true }, 2],
    ['keyed', 429, MONEY, 2],
    ['at-most-once', 429, MONEY, 2],
    ['at-most-once', 529, { mayStay: true }, 1],
  ] as const)(
    'falls back from a %s call after %i with %j, also in a replay',
    async ([delivery, status, more, calls]) => {
      const shop = open()
      const call = vi.fn<Call>(() => (shop.done.length > 0 ? 'recovered' : answer(status)))
      const handler = async (op: Op) => {
        shop.apply(await withFallback(op, call, { delivery, attemptsMax: 2, ...more }))
        if (shop.done.length === 1) await down()
      }
      expect(await retried(shop, handler, 3)).toMatchObject({ state: 'succeeded' })
      expect([call.mock.calls.length, shop.done, await statesOf(shop)]).toEqual([
        calls,
        ['second', 'second'],
        ['given-up', 'done'],
      ])
    },
  )

  test.for([
    ['keyed', MONEY],
    ['keyed', {}],
    ['keyed', { mayStay: true, provider: 'stripeV1' }],
    ['at-least-once', MONEY],
  ] as const)('I11: never gives a %s call with %j up in doubt, and lists a later proof', async ([delivery, more]) => {
    const shop = open()
    const call = vi.fn<Call>(() => answer(502))
    const handler = (op: Op) => withFallback(op, call, { delivery, attemptsMax: 2, ...more })
    expect(await retried(shop, handler, 3)).toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    await shop.once.admin.resolve(await keyOf(shop), notApplied(), { ...ACT, againstEvidence: true })
    expect([await retried(shop, handler, 1), call.mock.calls.length]).toMatchObject([{ value: 'second' }, 2])
    await prove(shop)
    expect(await listed(shop)).toEqual([true])
  })

  test.for([
    [found('charge'), 'charge'],
    [notApplied(), 'second'],
  ] as const)('I11: lets reconcile decide the last attempt of a payment: %j', async ([proof, value]) => {
    const shop = open()
    const options = { delivery: 'keyed', attemptsMax: 1, reconcile: () => proof, settleAfterMs: 0, ...MONEY } as const
    expect(await retried(shop, (op) => withFallback(op, () => answer(502), options), 1)).toMatchObject({ value })
  })

  test("throws a provider's refusal at once, also after an attempt in doubt", async () => {
    const shop = open()
    const call: Call = (_, { attempt }) => answer(attempt === 1 ? 529 : 400)
    const outcome = await retried(shop, (op) => withFallback(op, call, { attemptsMax: 5 }), 2)
    expect(outcome).toMatchObject({ rejection: { status: 400 } })
  })

  test('parks and undoes nothing if it is not caught, and each redrive gives it all its attempts with its key', async () => {
    const shop = open()
    const call = vi.fn<Call>((_, { attempt }) => (attempt < 5 ? answer(529) : 'answer'))
    const kind = shop.define((op) => reserve(shop, op).then(() => model(op, call, { attemptsMax: 2 })), SOON)
    for (const calls of [2, 4]) {
      await kind.run(shop.job, WAITS).catch(() => {})
      await expect(kind.run(shop.job, WAITS)).rejects.toMatchObject(PARKED)
      expect([call.mock.calls.length, (await stateOf(shop))?.unfinished?.reason]).toEqual([
        calls,
        'gave up the call "model" after HTTP 529',
      ])
      await shop.once.admin.redrive(shop.name, ACT)
    }
    expect([(await kind.run(shop.job, WAITS)).value, shop.done]).toEqual(['answer', ['reserve']])
    expect(new Set(call.mock.calls.map(([, { idempotencyKey }]) => idempotencyKey)).size).toBe(1)
  })

  test('I11: is not sent again after a proof that contradicts it', async () => {
    const shop = open()
    const call = vi.fn<Call>(() => answer(429))
    const handler = (op: Op) => model(op, call, { delivery: 'keyed', attemptsMax: 1, ...MONEY })
    await retried(shop, handler, 1)
    await prove(shop)
    await shop.once.admin.accountFor(await keyOf(shop), ACT)
    await shop.once.admin.redrive(shop.name, ACT)
    expect([await retried(shop, handler, 1), call.mock.calls.length]).toMatchObject([PARKED, 1])
  })

  test('parks a route, whose caller gets 409', async () => {
    const shop = open()
    const options = { scope: () => shop.name.key, operation: 'POST /ask', mode: 'run' } as const
    const route = idempotency(shop.once, options, async (_request, { op }) => {
      await reserve(shop, op)
      return new Response(await model(op, () => answer(529), { attemptsMax: 1 }))
    })
    for (let n = 0; n < 2; n++) {
      const response = await route(
        new Request('http://127.0.0.1/ask', { method: 'POST', headers: { 'idempotency-key': shop.name.key } }),
      )
      expect([response.status, await response.json(), shop.done]).toMatchObject([409, PARKED, ['reserve']])
    }
  })

  test.for([1, 2])('needs no person for a late answer or a webhook, with attemptsMax %i', async (attemptsMax) => {
    const [shop, gate] = [open(), new Gate()]
    const call: Call = (_, { attempt }) => gate.pass().then(() => `answer ${attempt}`)
    const handler = (op: Op) => withFallback(op, call, { attemptsMax, timeoutMs: 50 })
    expect(await retried(shop, handler, 2)).toMatchObject({ value: attemptsMax === 1 ? 'second' : 'answer 2' })
    gate.open()
    await shop.once.stop()
    expect([await prove(shop), await listed(shop)]).toEqual(['decided', []])
  })

  test('continues with its stored request after a deploy', async () => {
    const shop = open()
    const call = (prompt: string, { attempt }: { attempt: number }) => (attempt === 1 ? answer(529) : prompt)
    const ask = (request: string) => (op: Op) =>
      op.effect('model', { request, delivery: 'at-least-once', attemptsMax: 2, patienceMs: 0, call })
    await retried(shop, ask('old'), 1)
    expect(await retried(shop, ask('new'), 1)).toMatchObject({ value: 'old' })
  })
}

function cancelCases(open: () => Shop): void {
  async function cancelledDuring(shop: Shop, options: Options) {
    const call = vi.fn<Call>(hang)
    const kind = shop.define((op) => reserve(shop, op).then(() => model(op, call, options)))
    const running = kind.run(shop.job).catch(() => {})
    await expect.poll(() => call.mock.calls.length, POLL).toBe(1)
    await kind.cancel(shop.name)
    await running
    return { call, end: await kind.run(shop.job, WAITS).catch((error: unknown) => error) }
  }

  test.for<Options>([
    { delivery: 'at-most-once', mayStay: true },
    { delivery: 'keyed', mayStay: true },
    { delivery: 'reconciled', mayStay: true, reconcile: () => notApplied() },
    { attemptsMax: 3 },
    { key: 'own' },
    {},
  ])('is given up with %j, and needs no person', async (options) => {
    const shop = open()
    const { call, end } = await cancelledDuring(shop, options)
    expect([end, shop.done, call.mock.calls.length, await listed(shop)]).toMatchObject([
      CANCELLED,
      ['reserve', 'release'],
      1,
      [],
    ])
  })

  test.for<Options>([{}, { mayStay: true, ...MONEY }, { mayStay: true, declined: () => false }])(
    'I11: stays in doubt with %j',
    async (options) => {
      const shop = open()
      const { end } = await cancelledDuring(shop, { delivery: 'at-most-once', ...options })
      expect([end, shop.done]).toMatchObject([{ code: 'OUTCOME_UNKNOWN' }, ['reserve']])
    },
  )

  test.for<[string, Call]>([
    ['a 503', () => answer(503)],
    ['a result that cannot be stored', () => new ReadableStream() as never],
  ])('is given up if %s has made it unknown', async ([, call]) => {
    const shop = open()
    const options = { delivery: 'at-most-once', mayStay: true } as const
    const kind = shop.define((op) => reserve(shop, op).then(() => model(op, call, options)))
    await expect(kind.run(shop.job)).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    await kind.cancel(shop.name)
    expect([await kind.run(shop.job), shop.done, await listed(shop)]).toMatchObject([
      CANCELLED,
      ['reserve', 'release'],
      [],
    ])
  })
}
