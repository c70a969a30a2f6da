/** A provider throttles, is down, or contradicts a proof. The cases hold on every store. */

import { describe, expect, test, vi } from 'vitest'
import { LOOKS_PROVEN } from '../../../src/contracts/store/job/step-formats.ts'
import { found, notApplied } from '../../../src/index.ts'
import { readsKey } from '../../support/reads-key.ts'
import { ACT, CANCELLED, down, Gate, type Shop } from '../job/cancel/cancel.cases.ts'
import { declinedCases } from '../payment/declined.cases.ts'
import { accountedCases } from './accounted.cases.ts'
import { answer, type Call, deny, keyOf, listed, POLL, prove, SOON, stateOf, WAITS } from './failure-setup.ts'
import { returnedFailureCases } from './returned-failures.cases.ts'
import { twoResultsCases } from './two-results.cases.ts'

const LATER = { backoff: { minMs: 600_000, maxMs: 600_000 } }

export function providerFailureCases(open: () => Shop): void {
  describe('an outage', () => outageCases(open))
  describe('a proof', () => proofCases(open))
  describe('a second result of one call', () => twoResultsCases(open))
  describe('a call that a person has accounted for', () => accountedCases(open))
  describe('a decline in a successful response', () => declinedCases(open))
  describe('a returned failure', () => returnedFailureCases(open))
  describe('a cancel', () => cancelCases(open))
}

function outageCases(open: () => Shop): void {
  test.for([
    ['keyed', 429, { 'retry-after': '2' }, 1],
    ['at-least-once', 503, {}, 3],
  ] as const)('frees the slot of a %s call after %i', async ([delivery, status, headers, calls]) => {
    const shop = open()
    const call = vi.fn(() => answer(status, headers))
    const kind = shop.define(shop.order(undefined, { call, delivery, patienceMs: 10_000 }), LATER)
    await kind.start(shop.job)
    await shop.work(kind)
    expect(call).toHaveBeenCalledTimes(calls)
  })

  test.for([
    [429, 1],
    [503, 1],
    [401, 3],
  ] as const)('with status %i counts %i of three attempts, and op.attempt counts all', async ([status, failures]) => {
    const shop = open()
    const attempts: number[] = []
    const order = shop.order(undefined, { call: readsKey(() => answer(status)) })
    const kind = shop.define((op) => attempts.push(op.attempt) && order(op), SOON)
    for (let n = 0; n < 3; n++) await expect(kind.run(shop.job, WAITS)).rejects.toBeDefined()
    expect([attempts, (await stateOf(shop))?.unfinished?.failures]).toEqual([[1, 2, 3], failures])
  })

  test('parks a job with its own failuresMax, and a webhook that proves the call continues it', async () => {
    const shop = open()
    const kind = shop.define(shop.order(undefined, { call: readsKey(() => answer(503)) }), { ...SOON, failuresMax: 2 })
    for (let n = 0; n < 2; n++) await expect(kind.run(shop.job, WAITS)).rejects.toBeDefined()
    expect(await stateOf(shop)).toMatchObject({ state: 'parked' })
    await prove(shop)
    await shop.work(kind)
    expect(shop.done).toEqual(['ship'])
  })

  test('parks no job that finishes a step between its failures', async () => {
    const shop = open()
    const kind = shop.define(
      async (op) => {
        const after = (failures: number) => () => (op.attempt > failures ? 'done' : down())
        await op.effect('charge', { request: null, delivery: 'keyed', patienceMs: 0, call: readsKey(after(1)) })
        await op.effect('mail', { request: null, delivery: 'at-least-once', patienceMs: 0, call: after(2) })
        await op.memo('label', after(3))
        await op.transaction('book', after(4))
        return after(5)()
      },
      { ...SOON, failuresMax: 2 },
    )
    for (let n = 0; n < 5; n++) await expect(kind.run(shop.job, WAITS)).rejects.toThrow('is down')
    expect((await kind.run(shop.job, WAITS)).value).toBe('done')
  })
}

function proofCases(open: () => Shop): void {
  test.for(['keyed', 'at-most-once'] as const)('yields to the result of its %s call', async (delivery) => {
    const shop = open()
    const call = () => prove(shop).then(() => 'own')
    const keep = (result: string) => `kept ${result}`
    const seen: unknown[] = []
    const kind = shop.define(async (op) => {
      if (seen.push(await op.effect('charge', { request: null, delivery, call, keep })) === 1) await down()
    }, SOON)
    await kind.run(shop.job).catch(() => kind.run(shop.job, WAITS))
    expect([seen, await listed(shop)]).toEqual([['kept own', 'kept own'], []])
  })

  test.for([{ id: 'own', status: 'paid' }, 'own', null])(
    'of %j during a repeated keyed call lists nothing',
    async (proof) => {
      const shop = open()
      const call: Call = async (_, { attempt }) => {
        if (attempt === 1) return answer(503)
        await shop.once.admin.resolve(await keyOf(shop), found(proof), ACT)
        return 'own'
      }
      const kind = shop.define(shop.order(undefined, { call: readsKey(call) }), SOON)
      await expect(kind.run(shop.job)).rejects.toBeDefined()
      await kind.run(shop.job, WAITS)
      expect([shop.done, await listed(shop)]).toEqual([['ship'], []])
    },
  )

  test('I11: yields to a decline, and the contradiction is listed', async () => {
    const shop = open()
    const kind = shop.define(shop.order(undefined, { call: () => prove(shop).then(() => answer(402)) }))
    expect([await kind.run(shop.job), shop.done]).toMatchObject([{ rejection: { status: 402 } }, []])
    expect(await listed(shop)).toEqual([true])
  })

  test('I11: is listed if a decline comes after the time limit', async () => {
    const [shop, gate] = [open(), new Gate()]
    const kind = shop.define(shop.order(undefined, { call: () => gate.pass().then(() => answer(402)), timeoutMs: 1 }))
    await expect(kind.run(shop.job)).rejects.toBeDefined()
    await prove(shop)
    gate.open()
    await expect.poll(() => listed(shop), POLL).toEqual([true])
  })

  test.for([
    ['at-most-once', 3_600_000, [false]],
    ['at-most-once', 0, []],
    ['keyed', 3_600_000, []],
  ] as const)(
    'I11: of "not applied" for a %s call with settleAfterMs %i lists %j at the repeat',
    async ([delivery, settleAfterMs, calls]) => {
      const shop = open()
      const call: Call = (_, { attempt }) => (attempt === 1 ? answer(503) : 'second')
      const kind = shop.define(shop.order(undefined, { call: readsKey(call), delivery, settleAfterMs }))
      await expect(kind.run(shop.job)).rejects.toBeDefined()
      await deny(shop)
      expect(await listed(shop)).toEqual([])
      await kind.run(shop.job)
      expect(await listed(shop)).toEqual(calls)
    },
  )

  test('I11: with another id lists a call again that was closed as only possible, but only once', async () => {
    const shop = open()
    const call: Call = (_, { attempt }) => (attempt === 1 ? answer(503) : 'second')
    const kind = shop.define(shop.order(undefined, { call, delivery: 'at-most-once', settleAfterMs: 3_600_000 }))
    await expect(kind.run(shop.job)).rejects.toBeDefined()
    await deny(shop)
    await kind.run(shop.job)
    for (const calls of [[true], []]) {
      expect(await shop.once.admin.accountFor(await keyOf(shop), ACT)).toBe('accounted')
      await prove(shop)
      expect(await listed(shop)).toEqual(calls)
    }
  })

  test.for([
    ['at-most-once', 2, [true]],
    ['at-most-once', 1, []],
    ['at-least-once', 2, []],
  ] as const)('I11: with another id than its %s call got at attempt %i lists %j', async ([delivery, last, calls]) => {
    const shop = open()
    let made = 0
    const call: Call = () => (++made < last ? answer(503) : 'stored')
    const kind = shop.define(shop.order(undefined, { call, delivery, settleAfterMs: 0 }), SOON)
    await kind.run(shop.job).catch(async () => {
      await deny(shop)
      await kind.run(shop.job, WAITS)
    })
    await shop.once.admin.resolve(await keyOf(shop), found('stored'), ACT)
    expect(await listed(shop)).toEqual([])
    await prove(shop)
    expect(await listed(shop)).toEqual(calls)
  })

  test.for([
    [2, [false]],
    [1, []],
  ] as const)('I11: after an erasure, for a call that succeeded at attempt %i, lists %j', async ([last, calls]) => {
    const shop = open()
    let made = 0
    const call: Call = () => (++made < last ? answer(503) : 'stored')
    const kind = shop.define(shop.order(undefined, { call, delivery: 'at-most-once', settleAfterMs: 0 }), SOON)
    await kind.run(shop.job).catch(async () => {
      await deny(shop)
      await kind.run(shop.job, WAITS)
    })
    const key = await keyOf(shop)
    expect(await shop.once.admin.erase(shop.name, ACT)).toMatchObject({ operations: 1 })
    await shop.once.admin.resolve(key, found('first'), ACT)
    expect(await listed(shop)).toEqual(calls)
  })

  test('I10: is still needed for a stored failure that follows a 429', async () => {
    const shop = open()
    const call = vi.fn<Call>((_, { attempt }) => answer(attempt === 1 ? 429 : 500))
    const classify = () => (call.mock.calls.length > 1 ? 'storedFailure' : undefined)
    const kind = shop.define(shop.order(undefined, { call: readsKey(call), classify }), SOON)
    await expect(kind.run(shop.job)).rejects.toBeDefined()
    await expect(kind.run(shop.job, WAITS)).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  })
}

function cancelCases(open: () => Shop): void {
  test.for(['keyed', 'at-most-once'] as const)(
    'I11: during a %s call that answers 429 leaves no doubt',
    async (delivery) => {
      const [shop, gate] = [open(), new Gate()]
      const call = vi.fn(() => gate.pass().then(() => answer(429)))
      const kind = shop.define(shop.order(undefined, { call, delivery }))
      const running = kind.run(shop.job).catch(() => {})
      await gate.reached
      await kind.cancel(shop.name)
      gate.open()
      await running
      await expect.poll(async () => (await shop.steps())[0]?.effect?.looks, POLL).toBe(LOOKS_PROVEN)
      expect(await kind.run(shop.job)).toMatchObject(CANCELLED)
      expect(call).toHaveBeenCalledOnce()
    },
  )

  test('I11: waits for the call that is under way before it repeats it', async () => {
    const [shop, gate] = [open(), new Gate()]
    const call = vi.fn(() => gate.pass().then(() => answer(429)))
    const order = shop.order(undefined, { call: readsKey(call), patienceMs: 30_000, warnAfterMs: 30_000 })
    const kind = shop.define((op) => {
      if (op.fence > 1n) setImmediate(gate.open)
      return order(op)
    })
    const running = kind.run(shop.job).catch(() => {})
    await gate.reached
    await kind.cancel(shop.name)
    await running
    expect(await kind.run(shop.job)).toMatchObject(CANCELLED)
    expect(call).toHaveBeenCalledOnce()
  })

  test.for(['first', 'second'])(
    'I11: without resend leaves a call in doubt to a proof, as the %s cancel',
    async (which) => {
      const shop = open()
      const call = vi.fn(() => answer(503))
      const kind = shop.define(shop.order(undefined, { call: readsKey(call) }))
      await expect(kind.run(shop.job)).rejects.toBeDefined()
      if (which === 'second') await kind.cancel(shop.name)
      await shop.once.admin.cancel(shop.name, { ...ACT, resend: false, dryRun: true })
      expect(await shop.steps()).toMatchObject([{ state: 'intended' }])
      expect(await shop.once.admin.cancel(shop.name, { ...ACT, resend: false })).toBe('cancelling')
      await expect(kind.run(shop.job)).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
      await prove(shop)
      expect([await kind.run(shop.job), shop.done]).toMatchObject([CANCELLED, ['refund of event']])
      expect(call).toHaveBeenCalledOnce()
    },
  )

  test.for(['webhook', 'late answer'])(
    'I11: takes every look, and a %s lists the charge that they missed',
    async (source) => {
      const [shop, gate] = [open(), new Gate()]
      const reconcile = vi.fn(() => notApplied())
      const call = () => gate.pass().then(() => 'charge')
      const kind = shop.define(shop.order(undefined, { call, reconcile, settleAfterMs: 0, looks: 3 }))
      const running = kind.run(shop.job).catch(() => {})
      await gate.reached
      await kind.cancel(shop.name)
      await running
      expect(await kind.run(shop.job)).toMatchObject(CANCELLED)
      expect(reconcile).toHaveBeenCalledTimes(3)
      if (source === 'webhook') await prove(shop)
      else gate.open()
      await expect.poll(() => listed(shop), POLL).toEqual([true])
    },
  )
}
