/** Given-up calls, further verdicts on money, early compensations and shared limits, since release 0.7.0. */
import { expect, test } from 'vitest'
import { type CallContext, EffectRefused, type LiveOnce, type LiveOp } from '../../src/index.ts'
import { ACT, AGE_MS, accounted, again, drained, jobOf, type Loaded, named } from './shop.ts'

type Op = LiveOp<unknown>
type Call = (request: null, context: CallContext) => unknown

const model = (op: Op, call: Call) =>
  op.effect('model', { request: null, delivery: 'at-least-once', attemptsMax: 1, call })

const moved = (op: Op, name: string, direction: 'in' | 'reversal', call: Call, more: object = {}) =>
  op.effect(name, {
    request: null,
    delivery: 'keyed',
    call,
    facts: { amount: 4200, currency: 'EUR', direction },
    ...more,
  })

export function givenUpCases(by: () => LiveOnce<unknown>, suffix: string): void {
  const shown = (name: string) => by().admin.show(named(name + suffix))

  test.for([
    ['given-up', 'gave up the call "model" after HTTP 529', (op: Op) => model(op, () => 'answer')],
    [
      'disproved',
      expect.stringContaining('gave up the call "charge"') as string,
      (op: Op) => moved(op, 'charge', 'in', () => 'answer', { attemptsMax: 1 }),
    ],
  ] as const)('the job %s is parked, and a redrive gives its call another attempt', async ([name, reason, handler]) => {
    const { kind, work, outcome } = jobOf(by(), name + suffix, handler)
    expect([await work(), await shown(name)]).toMatchObject([
      'parked',
      { unfinished: { reason }, steps: [{ state: 'given-up' }] },
    ])
    await by().admin.redrive(named(kind.name), ACT)
    expect([await work(), await outcome()]).toMatchObject(['succeeded', { value: 'answer' }])
  })

  test('a given-up call that was redriven before the upgrade has its attempt', async () => {
    const { work, outcome } = jobOf(by(), `retried${suffix}`, (op) => model(op, (_, { attempt }) => attempt))
    expect([await work(), await outcome()]).toMatchObject(['succeeded', { value: 2 }])
  })

  test('a continued job learns again that its call was given up', async () => {
    const { work, outcome } = jobOf(by(), `fallback${suffix}`, async (op) => {
      const error = await model(op, again).catch((caught: unknown) => caught)
      await op.sleep('rest', 0)
      return error instanceof EffectRefused && error.isGivenUp
    })
    expect([await work(), await outcome()]).toMatchObject(['succeeded', { value: true }])
  })

  test('the time-outs of a call are counted on', async () => {
    const slow = { request: null, delivery: 'at-least-once', patienceMs: 0, timeoutMs: 50 } as const
    await jobOf(by(), `slow${suffix}`, (op) =>
      op.effect('model', { ...slow, call: () => new Promise(() => {}) }),
    ).work()
    expect((await shown('slow'))?.unfinished?.reason).toMatch(/^attempt [2-8] of 8 of the call "model"/)
  })

  test('a payment that was sent without its key is not repeated, even by code that reads the key', async () => {
    const sent: string[] = []
    const send: Call = (_, { idempotencyKey }) => sent.push(idempotencyKey)
    const { kind, work } = jobOf(by(), `unkeyed${suffix}`, (op) => moved(op, 'charge', 'in', send))
    await by().admin.redrive(named(kind.name), ACT)
    expect([await work(), sent]).toEqual(['unknown', []])
  })

  test('a reversal in doubt is repeated with its key', async () => {
    const { providerKey } = (await shown('reversing'))?.steps[0] ?? {}
    const { work, outcome } = jobOf(by(), `reversing${suffix}`, (op) =>
      moved(op, 'reverse', 'reversal', (_, { idempotencyKey }) => idempotencyKey),
    )
    expect([await work(), await outcome()]).toMatchObject(['succeeded', { value: providerKey }])
  })

  test('the payment of a job that has rejected itself is listed', async () => {
    expect(await accounted(by(), `self-rejected${suffix}`)).toMatchObject([{ effect: 'charge', cause: 'rejected' }])
  })

  test('an open payment that a job has booked is listed', async () => {
    expect(await accounted(by(), `booked-open${suffix}`)).toMatchObject([{ effect: 'intent', cause: 'open' }])
  })

  test.for(['unbegun', 'unbegun-cancelled'])('the job %s compensates without a step', async (name) => {
    const done: string[] = []
    // Only the stored job has `whenCancelled`.
    const { kind, work } = jobOf(by(), name + suffix, async (op) => {
      op.onRejected('refund', () => void done.push('refund'))
      await op.memo('work', () => done.push('work'))
    })
    if (name === 'unbegun') await by().admin.cancel(named(kind.name), ACT)
    expect([await work(), done]).toEqual(['rejected', ['refund']])
  })
}

export function sharedLimitCases(loaded: () => Loaded): void {
  test('the jobs of two kinds that wait for their shared limit run once', async () => {
    const { once } = loaded()
    const ran: number[] = []
    const limit = { name: 'model', concurrency: 1, perSecond: 100, costPerMinute: 1_000, cost: Number }
    const kinds = ['chat', 'summary'].map((name) =>
      once.define(name, { key: (tokens: number) => tokens, limit, handler: (_op, tokens) => void ran.push(tokens) }),
    )
    await drained(once.worker({ kinds }))
    expect(ran.toSorted((one, other) => one - other)).toEqual([1, 2])
  })

  test("a killed worker's place in a shared limit is free", async () => {
    const { work } = jobOf(loaded().once, 'sharing', () => {}, { limit: { name: 'printer', concurrency: 1 } })
    expect(await work()).toBe('succeeded')
  })

  test('the row of a process has its shared limits', async () => {
    const rows = await loaded().once.admin.processes({ historyMs: 6 * AGE_MS })
    expect(rows.map(({ limits }) => limits)).toContainEqual({ idle: expect.stringContaining('5') })
  })
}
