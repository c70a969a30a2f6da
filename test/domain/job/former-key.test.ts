/** A call that was given up and was applied after all: its webhook is heard, and a second charge is never silent. */
import { randomUUID } from 'node:crypto'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type CallContext, found, notApplied } from '../../../src/index.ts'
import { type JobSetup, openJobs } from '../../support/scenes/jobs.ts'

const WEBHOOK = { actor: 'provider', reason: 'evt_1' }
const PERSON = { actor: 'ann', reason: 'refunded' }

let setup: JobSetup
beforeAll(async () => {
  setup = await openJobs()
})
afterAll(() => setup.close())

/** The first key only gets a stored failure and is given up; `second` is the call with the next one. */
async function charge(second: (context: CallContext, firstKey: string) => Promise<unknown>) {
  const once = setup.once()
  const keys: string[] = []
  const operation = { scope: 'former-key', key: randomUUID(), payload: null }
  const run = () =>
    once.run(operation, (op) =>
      op.effect('charge', {
        request: null,
        delivery: 'keyed',
        settleAfterMs: 0,
        classify: (error) => (error instanceof Error && error.message === 'stored' ? 'storedFailure' : undefined),
        reconcile: () => notApplied(),
        call: (_request, context) => {
          keys.push(context.idempotencyKey)
          if (new Set(keys).size === 1) throw new Error('stored')
          return second(context, keys[0] ?? '')
        },
      }),
    )
  const first = await run().catch((error: unknown) => error)
  // An owner that was overtaken by the proof gives the operation back, and the next caller finds it.
  const outcome = first instanceof Error ? await run() : first
  const [firstKey = '', secondKey = ''] = new Set(keys)
  const listed = (await once.admin.unaccounted()).filter(({ providerKey }) => keys.includes(providerKey))
  return { once, operation, outcome, firstKey, secondKey, listed }
}

test('B86, I11: if a webhook proves a former key while the next call succeeds, the second charge is listed', async () => {
  const { once, operation, outcome, secondKey, listed } = await charge(async (_context, providerKey) => {
    expect(await setup.once().admin.resolve({ providerKey }, found({ id: 'ch_1' }), WEBHOOK)).toBe('resolved')
    return { id: 'ch_2' }
  })
  expect(outcome).toMatchObject({ state: 'succeeded', value: { id: 'ch_1' } })
  expect(listed).toMatchObject([{ effect: 'charge', providerKey: secondKey, applied: true }])
  expect((await once.admin.history(operation)).map(({ event }) => event)).toContain('unaccounted')
  expect(await once.admin.accountFor({ providerKey: secondKey }, PERSON)).toBe('accounted')
  expect((await once.admin.unaccounted()).filter(({ providerKey }) => providerKey === secondKey)).toEqual([])
})

test('I11: the doubt about a call that was overtaken by such a proof ends when the provider refuses it', async () => {
  const { outcome, listed } = await charge(async (_context, providerKey) => {
    expect(await setup.once().admin.resolve({ providerKey }, found({ id: 'ch_1' }), WEBHOOK)).toBe('resolved')
    throw Object.assign(new Error('declined'), { status: 402 })
  })
  expect(outcome).toMatchObject({ state: 'succeeded', value: { id: 'ch_1' } })
  expect(listed).toEqual([])
})

test('B86, I11: a late webhook for a former key returns `unaccounted` and is listed', async () => {
  const { once, outcome, firstKey } = await charge(async () => ({ id: 'ch_2' }))
  expect(outcome).toMatchObject({ state: 'succeeded', value: { id: 'ch_2' } })
  expect(await once.admin.resolve({ providerKey: firstKey }, found({ id: 'ch_1' }), WEBHOOK)).toBe('unaccounted')
  expect(await once.admin.unaccounted()).toMatchObject([
    { scope: '["former-key"]', providerKey: firstKey, applied: true },
  ])
  await setup.admin.query('delete from effectively_once.operation')
  expect(await once.admin.unaccounted({ limit: 1 })).toHaveLength(1)
})
