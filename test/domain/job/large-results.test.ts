/** An applied effect counts as done, even if its result cannot be stored. */
import { randomUUID } from 'node:crypto'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Delivery, found } from '../../../src/index.ts'
import { type Change, chargeEffect, SCOPE } from '../../support/scenes/charge.ts'
import { type JobSetup, openJobs } from '../../support/scenes/jobs.ts'

let setup: JobSetup

beforeAll(async () => {
  setup = await openJobs()
})

afterAll(() => setup.close())

/** More than outcomeBytesMax. */
const LARGE = 'x'.repeat(300_000)
const DELIVERIES: readonly Delivery[] = ['keyed', 'reconciled', 'at-most-once', 'at-least-once']
const ACT = { actor: 'test', reason: 'seen in the books' }

/** Charges with a result that is too large to be kept, and fails afterwards a given number of times. */
function charging(delivery: Delivery, change: Change = {}) {
  const once = setup.once()
  const key = randomUUID()
  const operation = { scope: [...SCOPE, key], key, payload: key }
  const keep = (result: { readonly id: string }) => ({ ...result, receipt: LARGE })
  const charge = chargeEffect(setup.at, { reference: key, delivery }, { keep, ...change })
  let calls = 0
  const effect: typeof charge = {
    ...charge,
    call: (request, context) => {
      calls += 1
      return charge.call(request, context)
    },
  }
  let failures = 0
  const run = () =>
    once.run(operation, async (op) => {
      const { id } = await op.effect('charge', effect)
      if (failures > 0) {
        failures -= 1
        throw new Error('behind the charge')
      }
      return { id }
    })
  const fail = () => {
    failures += 1
  }
  return { once, key, operation, run, fail, calls: () => calls }
}

test.each(DELIVERIES)(
  'I11, %s: a result that is too large to be kept is no failure: the operation goes on with it',
  async (delivery) => {
    const { key, run } = charging(delivery)
    const first = await run()
    expect(first.value?.id).toMatch(/./)
    expect(await run()).toEqual({ ...first, replayed: true })
    expect(setup.provider.count(key)).toBe(1)
  },
)

test.each(['keyed', 'reconciled'] as const)(
  'I11, %s: a resumed operation asks for a result that was not kept, and does not repeat the call',
  async (delivery) => {
    const { key, run, fail, calls } = charging(delivery)
    fail()
    await expect(run()).rejects.toThrow('behind the charge')
    expect((await run()).value?.id).toMatch(/./)
    expect([calls(), setup.provider.count(key)]).toEqual([1, 1])
  },
)

test.each(DELIVERIES)(
  'I11, I16, %s: without reconcile, the result is brought by a webhook or a person, and nothing is repeated',
  async (delivery) => {
    const away = delivery === 'reconciled' ? () => Promise.reject(new Error('away')) : undefined
    const { once, key, operation, run, fail, calls } = charging(delivery, { reconcile: away })
    fail()
    await expect(run()).rejects.toThrow('behind the charge')
    await expect(run()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN', safeNewKey: false })
    await expect(run()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    const { scope } = operation
    expect(await once.admin.unfinished({ limit: 1_000 })).toContainEqual(
      expect.objectContaining({
        scope: JSON.stringify(scope),
        state: 'unknown',
        reason: expect.stringContaining('charge: its result'),
      }),
    )
    expect(await once.admin.resolve({ scope, key, effect: 'charge' }, found({ id: 'ch_7' }), ACT)).toBe('resolved')
    expect(await once.admin.resolve({ scope, key, effect: 'charge' }, found({ id: 'ch_8' }), ACT)).toBe('decided')
    expect((await run()).value).toEqual({ id: 'ch_7' })
    expect(setup.provider.count(key)).toBe(1)
    expect(calls()).toBe(1)
  },
)

test.each([
  ['a bigint', () => ({ id: 7n })],
  ['a cycle', cycle],
  [
    'an error of keep',
    () => {
      throw new Error('keep failed')
    },
  ],
])('I11, B19: a result that is not JSON (%s) leaves no doubt that the charge was made', async (_, keep) => {
  const { once, key, operation, run } = charging('at-most-once', { keep })
  await expect(run()).rejects.toMatchObject({
    code: 'OUTCOME_UNKNOWN',
    message: expect.stringContaining('has happened'),
  })
  await expect(run()).rejects.toMatchObject({
    code: 'OUTCOME_UNKNOWN',
    message: expect.stringContaining('has happened'),
  })
  const reference = { scope: operation.scope, key, effect: 'charge' }
  expect(await once.admin.resolve(reference, found({ id: 'ch_7' }), ACT)).toBe('resolved')
  expect((await run()).value).toEqual({ id: 'ch_7' })
  expect(setup.provider.count(key)).toBe(1)
})

test('I1, I11: an outcome that is too large to be kept is returned to its own caller; later callers learn that it is done', async () => {
  const once = setup.once()
  const key = randomUUID()
  let runs = 0
  const run = () =>
    once.run({ scope: [...SCOPE, key], key, payload: key }, () => {
      runs += 1
      return { text: LARGE }
    })
  expect(await run()).toEqual({ state: 'succeeded', value: { text: LARGE }, replayed: false })
  await expect(run()).rejects.toMatchObject({ code: 'RESULT_UNAVAILABLE', safeNewKey: false, retryable: false })
  expect(runs).toBe(1)
})

test('I1: a step in a transaction whose result is too large is rolled back, for nothing of it has happened yet', async () => {
  const once = setup.once()
  const key = randomUUID()
  const running = once.run({ scope: [...SCOPE, key], key, payload: key }, (op) =>
    op.transaction('book', async ({ tx }) => {
      await tx.query('insert into bookings (ref) values ($1)', [key])
      return LARGE
    }),
  )
  await expect(running).rejects.toMatchObject({ code: 'OUTCOME_TOO_LARGE' })
  expect(await setup.booked(key)).toEqual([])
})

function cycle(): unknown {
  const response: Record<string, unknown> = { id: 'ch_1' }
  response['request'] = { response }
  return response
}
