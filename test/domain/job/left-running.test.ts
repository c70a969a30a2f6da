/** Steps that a handler has started and does not wait for. */
import { randomUUID } from 'node:crypto'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { chargeEffect, SCOPE } from '../../support/scenes/charge.ts'
import { type JobSetup, openJobs } from '../../support/scenes/jobs.ts'
import { settled } from '../../support/settled.ts'

let setup: JobSetup

beforeAll(async () => {
  setup = await openJobs()
})

afterAll(() => setup.close())

test('I11: an operation does not succeed while a charge that its handler has not waited for may have happened', async () => {
  const once = setup.once()
  const key = randomUUID()
  const effect = chargeEffect(setup.at, { reference: key, delivery: 'at-most-once' }, { reconcile: undefined })
  setup.provider.fault({ kind: 'answerLost', reference: key })
  const run = () =>
    once.run({ scope: [...SCOPE, key], key, payload: key }, (op) => {
      op.effect('charge', effect).catch(() => {})
      return 'done'
    })
  await expect(run()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  await expect(run()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  expect(setup.provider.count(key)).toBe(1)
})

test('I11: an answer that comes after the handler has failed is kept: the next attempt finds the charge done', async () => {
  const once = setup.once()
  const key = randomUUID()
  const charge = chargeEffect(setup.at, { reference: key, delivery: 'at-most-once' }, { reconcile: undefined })
  let calls = 0
  const { promise: failure, resolve: failed } = Promise.withResolvers<void>()
  const effect: typeof charge = {
    ...charge,
    call: async (request, context) => {
      calls += 1
      await failure
      return await charge.call(request, context)
    },
  }
  const run = () =>
    once.run({ scope: [...SCOPE, key], key, payload: key }, async (op) => {
      const charging = op.effect('charge', effect)
      if (calls === 0) {
        setImmediate(failed)
        await Promise.all([charging, Promise.reject(new Error('beside it'))])
      }
      return (await charging).id
    })
  await expect(run()).rejects.toThrow('beside it')
  expect((await run()).value).toMatch(/./)
  expect([calls, setup.provider.count(key)]).toEqual([1, 1])
})

test('a step that never ends holds an operation no longer than its handler may run', async () => {
  const once = setup.once()
  const key = randomUUID()
  const running = once.run(
    { scope: [...SCOPE, key], key, payload: key },
    (op) => {
      op.memo('never', () => new Promise(() => {})).catch(() => {})
    },
    { timeoutMs: 200 },
  )
  await expect(running).rejects.toMatchObject({ code: 'TOO_BUSY' })
})

test.each(['transaction', 'memo'] as const)(
  'R31: a %s that its handler does not wait for yet ends no process when the operation is given back',
  async (kind) => {
    const unhandled: unknown[] = []
    const note = (error: unknown) => unhandled.push(error)
    process.on('unhandledRejection', note)
    const once = setup.once()
    const key = randomUUID()
    const { promise: working, resolve: begun } = Promise.withResolvers<void>()
    const { promise: givenBack, resolve: goOn } = Promise.withResolvers<void>()
    const work = async () => {
      begun()
      await givenBack
    }
    const { promise: ended, resolve: waited } = Promise.withResolvers<void>()
    const running = once.run({ scope: [...SCOPE, key], key, payload: key }, async (op) => {
      const step =
        kind === 'memo'
          ? op.memo('step', work)
          : op.transaction('step', async ({ tx }) => {
              await tx.query('select 1')
              await work()
            })
      await settled(step)
      await step.then(waited, waited)
    })
    const told = expect(running).rejects.toMatchObject({ code: 'LEASE_LOST' })
    await working
    await once.stop({ stopTimeoutMs: 0 })
    await told
    goOn()
    // The handler meets it only now: as the end of its process, or of its lease if its statement notices first.
    expect(await ended).toBeInstanceOf(Error)
    process.off('unhandledRejection', note)
    expect(unhandled).toEqual([])
  },
)
