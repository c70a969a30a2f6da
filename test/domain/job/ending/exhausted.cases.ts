/** `whenExhausted: 'reject'`. The cases hold on every store with jobs. */
import { expect, test } from 'vitest'
import { found, type LiveOp, OnceError } from '../../../../src/index.ts'
import { workAll } from '../../payment/refund-shop.ts'
import { ACT, DOWN, down, REFUNDED, type Shop } from '../cancel/cancel.cases.ts'
import { later } from '../family/family.cases.ts'
import { sendingKey } from '../sending-key.ts'

type Op = LiveOp<unknown>

export const GIVES_UP = { failuresMax: 1, whenExhausted: 'reject' } as const
export const EXHAUSTED = { state: 'rejected', rejection: { code: 'EXHAUSTED' } } as const
export const NO_ANSWER: Error = Object.assign(new Error('no answer'), { status: 503 })

export const stateOf = async (shop: Shop): Promise<unknown> => (await shop.once.admin.show(shop.name))?.state

async function listedOf(shop: Shop): Promise<string[]> {
  const id = (await shop.once.admin.show(shop.name))?.id
  return (await shop.once.admin.unaccounted()).flatMap((call) => (call.id === id ? `${call.effect} ${call.cause}` : []))
}

async function started(shop: Shop, handler: (op: Op) => unknown, options: object = {}) {
  const kind = shop.define(handler, { ...GIVES_UP, ...options })
  await kind.start(shop.job)
  await shop.work(kind)
  return async () => (await kind.outcomes([shop.name]))?.[0]
}

export function exhaustedCases(open: () => Shop): void {
  test.for([1, 3])('with failuresMax %i the handler starts so often, and no person is needed', async (failuresMax) => {
    const shop = open()
    const outcome = await started(shop, () => shop.apply('start') && down(), { failuresMax })
    for (let round = 0; round < failuresMax; round++) await later(shop)
    expect([await outcome(), shop.done.length, await listedOf(shop)]).toEqual([EXHAUSTED, failuresMax, []])
    expect(shop.warnings.filter(({ code }) => /job-(exhausted|parked)/.test(code))).toMatchObject([
      { code: 'job-exhausted' },
    ])
  })

  test('the last error runs the compensation, and its message is stored nowhere', async () => {
    const shop = open()
    const outcome = await started(
      shop,
      shop.order((op) => op.transaction('pack', down)),
    )
    expect([await outcome(), shop.done, await listedOf(shop)]).toEqual([EXHAUSTED, REFUNDED, []])
    const shown = await shop.once.admin.show(shop.name)
    expect(shown?.history.map(({ event }) => event)).toContain('failed')
    const stored = [shown, await shop.steps(), shop.warnings.map(({ message }) => message)]
    expect(JSON.stringify(stored, (_, value) => (typeof value === 'bigint' ? 0 : value))).not.toContain(DOWN.message)
    expect((await shop.steps()).map(({ name }) => name)).toEqual(['#exhausted', 'charge', '#rejected', 'refund'])
    const { entries } = await shop.once.admin.timeline({ id: shown?.id ?? '' })
    expect(entries.map(({ text }) => text)).toContainEqual(expect.stringContaining('its outcome is EXHAUSTED'))
  })

  test('money that nothing returns is listed, and another call is not', async () => {
    const shop = open()
    const call = { request: null, delivery: 'keyed', call: sendingKey(() => 'ok') } as const
    const outcome = await started(shop, async (op) => {
      await op.effect('customer', call)
      await op.effect('charge', { ...call, facts: { amount: 400, currency: 'EUR', direction: 'in' } })
      await down()
    })
    expect([await outcome(), await listedOf(shop)]).toEqual([EXHAUSTED, ['charge exhausted']])
  })

  test('a charge in doubt is settled, and then refunded', async () => {
    const shop = open()
    const call = () => shop.apply('charge') && Promise.reject(NO_ANSWER)
    const outcome = await started(shop, shop.order(undefined, { call, reconcile: () => found('charge') }))
    await later(shop)
    expect([await outcome(), shop.done, await listedOf(shop)]).toEqual([EXHAUSTED, REFUNDED, []])
  })

  test('a charge that stays in doubt parks the job, and its proof lets the compensation run', async () => {
    const shop = open()
    const outcome = await started(shop, shop.order(undefined, { call: () => Promise.reject(NO_ANSWER) }))
    await later(shop, 60_000)
    expect([await stateOf(shop), shop.done]).toEqual(['parked', []])
    await shop.once.admin.resolve({ ...shop.name, effect: 'charge' }, found('charge'), ACT)
    await shop.once.admin.redrive(shop.name, ACT)
    await later(shop)
    expect([await outcome(), shop.done]).toEqual([EXHAUSTED, ['refund of charge']])
  })

  test('a receiver that is down ends the job after one call, without a replay', async () => {
    const shop = open()
    const call = () => shop.apply('post') && Promise.reject(NO_ANSWER)
    const outcome = await started(
      shop,
      (op) =>
        shop.apply('start') && op.effect('post', { request: null, delivery: 'at-least-once', patienceMs: 0, call }),
    )
    expect([await outcome(), shop.done]).toEqual([EXHAUSTED, ['start', 'post']])
  })

  test.for([false, true])('a handler that hangs is rejected, and works once (with a hook: %s)', async (hasHook) => {
    const shop = open()
    const handler = (op: Op) => {
      if (hasHook) op.onRejected('tell', () => op.transaction('tell', () => shop.apply('tell')))
      return shop.apply('work') && new Promise(() => {})
    }
    const outcome = await started(shop, handler, { timeoutMs: 500, ...(hasHook && { whenCancelled: 'compensate' }) })
    await workAll(shop)
    expect([await outcome(), shop.done]).toEqual([EXHAUSTED, hasHook ? ['work', 'tell'] : ['work']])
  })

  test('a compensation that fails has attempts of its own, and the handler never goes forward again', async () => {
    const shop = open()
    const handler = async (op: Op) => {
      await op.transaction('hold', () => null, { undo: () => (op.fence < 3n ? down() : shop.apply('release')) })
      await op.transaction('ship', () => (op.fence < 3n ? down() : shop.apply('ship')))
    }
    const outcome = await started(shop, handler, { failuresMax: 2 })
    await later(shop)
    await later(shop)
    expect([await outcome(), shop.done]).toEqual([EXHAUSTED, ['release']])
  })

  test.for<[string, (op: Op) => unknown, object?]>([
    ['STEP_CHANGED', () => Promise.reject(new OnceError('STEP_CHANGED', 'other code'))],
    ['a result that cannot be stored', (op) => op.memo('map', () => new Map() as never)],
    ['a failure before the work that releases the hold of its starter', down, { whenCancelled: 'compensate' }],
    [
      'a failure that is thrown again after a change',
      (op) =>
        op
          .transaction('ship', down)
          .catch((error: Error) => op.transaction('free', () => null).then(() => Promise.reject(error))),
    ],
    [
      'a given-up call',
      (op) =>
        op.effect('post', {
          request: null,
          delivery: 'at-least-once',
          attemptsMax: 1,
          call: () => Promise.reject(NO_ANSWER),
        }),
    ],
  ])('%s still parks the job', async ([, handler, options]) => {
    const shop = open()
    await started(shop, handler, options)
    expect(await stateOf(shop)).toBe('parked')
  })

  test('a bad job of a batch gives up alone', async () => {
    const shop = open()
    const kind = shop.once.define(`batch-${shop.name.key}`, {
      ...GIVES_UP,
      key: (name: string) => name,
      handleBatch: ({ jobs }) => (jobs.some(({ key }) => key === 'bad') ? down() : undefined),
    })
    await Promise.all([kind.add('bad'), kind.add('good')])
    await workAll(shop)
    expect(await kind.outcomes(['bad', 'good'])).toEqual([EXHAUSTED, { state: 'succeeded' }])
  })

  test('the caller of run gets the rejection, and erase removes the job', async () => {
    const shop = open()
    const job = { ...shop.job, scope: shop.name.key }
    const kind = shop.define(shop.order(down), GIVES_UP)
    expect([await kind.run(job), shop.done]).toMatchObject([EXHAUSTED, REFUNDED])
    expect((await shop.once.admin.erase({ scope: job.scope }, ACT)).complete).toBe(true)
  })
}
