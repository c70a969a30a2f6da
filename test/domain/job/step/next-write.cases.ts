/** The writes that travel with a job's next one: a call's result, a wait's deadline and a signal's verdict. They hold on every store. */
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Lease } from '../../../../src/contracts/store/job/job-store.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { resolveEffect } from '../../../../src/domain/act/proof.ts'
import { identify } from '../../../../src/domain/operation/identity.ts'
import { createOnce, EffectRefused, found, type LiveOp, rejected } from '../../../../src/index.ts'

type Op = LiveOp<unknown>

interface Place {
  readonly store: unknown
  advance(ms: number): unknown
  close(): Promise<unknown>
}

const KEYS = { current: 'a', keys: { a: Buffer.alloc(32, 'a') } }
const JOB = { scope: 'shop', key: 'order-7', payload: null }
const { id: ID } = identify(JOB.scope, JOB.key)
const ACT = { actor: 'ann', reason: 'the provider says so' }
const HOUR_MS = 3_600_000

export function nextWriteCases(openPlace: () => Promise<Place>, isEncrypted = false): void {
  async function open(handler: (op: Op) => unknown) {
    const place = await openPlace()
    const store = place.store as Store<unknown>
    /** The owner's writes, with what each carries. */
    const writes: string[] = []
    const spy = (part: object, method: string) => {
      const write = (Reflect.get(part, method) as (...given: unknown[]) => unknown).bind(part)
      vi.spyOn(part as Record<string, typeof write>, method).mockImplementation((lease, ...rest) => {
        const carried = Object.entries((lease as Lease).carried ?? {}).flatMap(([name, one]) => (one ? name : []))
        writes.push([method, ...carried].join('+'))
        return write(lease, ...rest)
      })
    }
    for (const method of ['writeStep', 'changeEffect', 'openGuarded', 'complete', 'release']) spy(store.jobs, method)
    spy(store.jobs.left, 'judge')
    const once = createOnce({ store, quiet: true, ...(isEncrypted && { encryption: KEYS }) })
    onTestFinished(async () => {
      await once.close()
      vi.restoreAllMocks()
      await place.close()
    })
    const kind = once.define('order', { handler, leaseMs: 300_000, backoff: { minMs: HOUR_MS, maxMs: HOUR_MS } })
    await kind.start(JOB)
    return {
      once,
      kind,
      jobs: store.jobs,
      writes,
      async work(afterMs = 0) {
        await place.advance(afterMs)
        const worker = once.worker({ kinds: [kind] })
        await worker.start()
        await worker.drain()
        await worker.stop()
      },
      outcome: () => kind.run(JOB),
    }
  }

  const send = (op: Op, name = 'send', more: object = {}, during?: (key: string) => unknown) =>
    op.effect(name, {
      request: null,
      delivery: 'keyed',
      async call(_, { idempotencyKey }) {
        await during?.(idempotencyKey)
        return { id: `id of ${name}` }
      },
      ...more,
    })

  test('results travel with the next intent, the next transaction and the outcome', async () => {
    const shop = await open(async (op) => {
      const results = [await send(op, 'first'), await send(op, 'second')]
      await op.transaction('book', () => null)
      return [...results, await send(op, 'third')]
    })
    await shop.work()
    expect(shop.writes).toEqual(['writeStep', 'writeStep+answer', 'openGuarded+answer', 'writeStep', 'complete+answer'])
    const steps = await shop.jobs.steps(ID)
    expect(steps.map(({ state }) => state)).toEqual(['done', 'done', 'done', 'done'])
    expect(JSON.stringify(steps.map(({ result }) => result)).includes('id of')).toBe(!isEncrypted)
    expect(await shop.outcome()).toMatchObject({
      value: ['first', 'second', 'third'].map((name) => ({ id: `id of ${name}` })),
    })
  })

  test.for<[string, object]>([
    ['declares money', { facts: { direction: 'in', amount: 100, currency: 'EUR' } }],
    ['goes to a payment provider', { provider: 'stripeV1' }],
    ['can be declined', { declined: () => false }],
    ['is at-most-once', { delivery: 'at-most-once' }],
    ['is reconciled', { delivery: 'reconciled', reconcile: () => found(null) }],
    ['has not read its key', { call: () => 'sent' }],
    ['has a key of its own', { key: 'order-7' }],
    ['has a key that may not outlast a crash', { keyLifetimeMs: 900_000 }],
    ['has no attempt left', { attemptsMax: 1 }],
  ])('I10: the result of a call that %s is stored before the handler gets it', async ([, options]) => {
    const shop = await open((op) => send(op, 'send', options).then(() => void shop.writes.push('handler')))
    await shop.work()
    expect(shop.writes).toEqual(['writeStep', 'changeEffect', 'handler', 'complete'])
  })

  test('so are the results of a caller, of a second attempt, and of a call with output', async () => {
    const ofCaller = await open((op) => send(op))
    await ofCaller.outcome()
    expect(ofCaller.writes).toEqual(['writeStep', 'changeEffect', 'complete'])
    let attempts = 0
    const throttled = () => attempts++ === 0 && Promise.reject(Object.assign(new Error('not now'), { status: 429 }))
    const shop = await open(async (op) => {
      await send(op, 'again', {}, throttled)
      await send(op, 'emits', {}, () => op.emit('sending'))
    })
    await shop.work()
    await shop.work(HOUR_MS)
    expect(shop.writes.filter((write) => write.includes('+'))).toEqual([])
    expect(shop.writes.slice(-3)).toEqual(['writeStep', 'changeEffect', 'complete'])
  })

  test.for<[string, (op: Op, look: () => Promise<unknown>) => unknown]>([
    ['other work', (_op, look) => expect.poll(look, { timeout: 20_000 }).toBe('done')],
    [
      'a call without an intent',
      (op, look) => op.effect('log', { request: null, delivery: 'at-least-once', call: look }),
    ],
    ['a transaction with one try', (op) => op.transaction('book', () => null, { attemptsMax: 1 })],
    ['a failing transaction', (op) => op.transaction('book', () => Promise.reject(new Error('no seat')))],
    ['an error', () => Promise.reject(new Error('broken'))],
    ['a rejection', () => rejected('no seat')],
    ['a sleep', (op) => op.sleep('rest', HOUR_MS)],
    ['output', (op) => op.emit('sent')],
    [
      'parallel steps',
      (op) => Promise.all([op.transaction('book', () => null), op.memo('note', () => 1), send(op, 'next')]),
    ],
  ])('a result is stored if %s follows it, and its call is not repeated', async ([, next]) => {
    const states: unknown[] = []
    const stateOfCall = async () => (await shop.jobs.steps(ID)).find(({ name }) => name === 'send')?.state
    const call = vi.fn()
    const shop = await open(async (op) => {
      await send(op, 'send', {}, call)
      return await next(op, () => stateOfCall().then((state) => (states[0] = state)))
    })
    await shop.work()
    expect([await stateOfCall(), states[0] ?? 'done']).toEqual(['done', 'done'])
    await shop.work(2 * HOUR_MS)
    expect(call).toHaveBeenCalledTimes(1)
  })

  const NEXT: [string, (op: Op) => unknown][] = [
    ['the outcome', () => {}],
    ['an intent', (op) => send(op, 'next')],
    ['a transaction', (op) => op.transaction('next', () => null)],
  ]

  test.for(NEXT)("with %s, the call's own result replaces a proof that came first", async ([, next]) => {
    const prove = (providerKey: string) => shop.once.admin.resolve({ providerKey }, found({ id: 'proof' }), ACT)
    const shop = await open(async (op) => {
      const result = await send(op, 'send', {}, prove)
      await next(op)
      return result
    })
    await shop.work()
    expect(await shop.outcome()).toMatchObject({ value: { id: 'id of send' } })
    expect(await shop.jobs.unaccounted(10)).toEqual([])
  })

  test.for(NEXT)(
    'I11, I17: %s is not stored on a result that a refusal has overtaken, and the call is listed',
    async ([, next]) => {
      const refusal = { state: 'refused', result: '{"status":400,"codes":[]}', resultVersion: 1 } as const
      const shop = await open(async (op) => {
        try {
          await send(op, 'send', {}, (providerKey) => resolveEffect(shop.jobs, { providerKey }, refusal, ACT))
        } catch (error) {
          if (error instanceof EffectRefused) return 'refused'
          throw error
        }
        await Promise.try(next, op).catch(() => {})
        return 'sent'
      })
      await shop.work()
      await shop.work(2 * HOUR_MS)
      expect(await shop.outcome()).toMatchObject({ value: 'refused' })
      expect((await shop.jobs.steps(ID)).map(({ name }) => name)).toEqual(['send'])
      expect(await shop.jobs.unaccounted(10)).toMatchObject([{ effect: 'send', applied: true }])
    },
  )

  test.for(NEXT)(
    'I5: if a cancel has ended the lease, %s is refused, and the result still reaches the store',
    async ([, next]) => {
      const call = vi.fn(() => shop.kind.cancel(JOB))
      const shop = await open(async (op) => {
        await send(op, 'send', {}, call)
        await next(op)
      })
      await shop.work()
      expect(await shop.outcome()).toMatchObject({ state: 'rejected' })
      expect((await shop.jobs.steps(ID)).filter(({ type }) => type !== 'memo')).toMatchObject([
        { name: 'send', state: 'done' },
      ])
      expect(call).toHaveBeenCalledTimes(1)
    },
  )

  test("a deadline travels with the release, and a signal's verdict with the outcome", async () => {
    const shop = await open((op) => op.waitFor('paid', { timeoutMs: HOUR_MS }))
    await shop.work()
    expect(await shop.kind.signal(JOB, 'paid', 'pi_1')).toBe('delivered')
    await shop.work()
    expect(shop.writes).toEqual(['release+step', 'complete+settled'])
    expect(await shop.outcome()).toMatchObject({ value: { value: 'pi_1' } })
    expect(await shop.jobs.unaccounted(10)).toEqual([])
  })

  test('a replay writes no verdict again', async () => {
    const shop = await open(async (op) => {
      await op.startChildren('parts', part, ['a'])
      await op.effect('open', { request: null, delivery: 'at-least-once', call: () => ({ id: 'pi_1' }), undo: refund })
      for (let round = 0; round < 2; round++) await op.sleep('rest', HOUR_MS)
    })
    const part = shop.once.define('part', { key: String, handler() {} })
    const refund = shop.once.defineRefund('refund', { handler() {} })
    for (let wakes = 0; wakes < 3; wakes++) await shop.work(HOUR_MS)
    expect(await shop.outcome()).toMatchObject({ state: 'succeeded' })
    expect(shop.writes.filter((write) => write === 'judge')).toHaveLength(1)
    const verdicts = (await shop.jobs.steps(ID)).flatMap(({ name, verdict }) => (verdict ? `${name} ${verdict}` : []))
    expect(verdicts).toEqual(['parts children', 'open resolved'])
  })
}
