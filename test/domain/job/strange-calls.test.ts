/** Calls that return unexpected values, and code that was changed while an effect was open. */
import { randomUUID } from 'node:crypto'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Delivery } from '../../../src/index.ts'
import { type Change, chargeEffect, SCOPE } from '../../support/scenes/charge.ts'
import { type JobSetup, openJobs } from '../../support/scenes/jobs.ts'

let setup: JobSetup

beforeAll(async () => {
  setup = await openJobs()
})

afterAll(() => setup.close())

/** A call that returns the Response of `fetch` unchanged. */
const fetching: Change = {
  call: async (request, { idempotencyKey, signal }) => {
    const headers = { 'content-type': 'application/json', 'idempotency-key': idempotencyKey }
    const init = { method: 'POST', headers, body: JSON.stringify(request), signal }
    return (await fetch(`${setup.at.url}/charges`, init)) as unknown as { id: string }
  },
}

function charging() {
  const once = setup.once()
  const key = randomUUID()
  const run = (delivery: Delivery, change: Change = {}) =>
    once.run({ scope: [...SCOPE, key], key, payload: key }, (op) =>
      op.effect('charge', chargeEffect(setup.at, { reference: key, delivery }, change)),
    )
  return { key, run }
}

test('I11: a failed Response of fetch is classified, and not taken for a result', async () => {
  const { key, run } = charging()
  setup.provider.fault({ kind: 'rateLimited', reference: key })
  setup.provider.fault({ kind: 'errorAfter', reference: key })
  const running = run('at-most-once', { ...fetching, reconcile: undefined })
  await expect(running).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  expect(setup.provider.count(key)).toBe(1)
})

test('the codes in the body of a failed Response reach the refusal', async () => {
  const declined = Response.json({ error: { code: 'card_declined' } }, { status: 402 })
  const change = { provider: 'stripeV1', call: async () => declined as unknown as { id: string } } as const
  expect(JSON.stringify(await charging().run('keyed', change))).toContain('card_declined')
})

test('B19: the result of a successful Response is its JSON', async () => {
  const { key, run } = charging()
  const outcome = await run('at-most-once', fetching)
  expect(outcome.value).toMatchObject({ id: expect.any(String), reference: key })
  expect([await run('at-most-once', fetching), setup.provider.count(key)]).toEqual([{ ...outcome, replayed: true }, 1])
})

test('I11, B19: a Response that cannot be read is not stored as an empty result, and its charge counts as made', async () => {
  const { key, run } = charging()
  const call: Change['call'] = async (request, context) => {
    const response = (await fetching.call?.(request, context)) as unknown as Response
    await response.text()
    return response as unknown as { id: string }
  }
  const message = expect.stringContaining('has happened')
  await expect(run('at-most-once', { call })).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN', message })
  expect(setup.provider.count(key)).toBe(1)
})

test('R17, R18: code that allows an effect to happen twice goes on from the intent of code that did not', async () => {
  const { key, run } = charging()
  setup.provider.fault({ kind: 'answerLost', reference: key })
  await expect(run('at-most-once', { reconcile: undefined })).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  const outcome = await run('at-least-once')
  expect(outcome.value).toMatchObject({ id: expect.any(String) })
  expect(await run('at-least-once')).toEqual({ ...outcome, replayed: true })
  // With the key that the provider knows.
  expect(setup.provider.count(key)).toBe(1)
})

test('I11: an invalid result of classify, such as a promise, is ignored', async () => {
  for (const said of ['declined', Promise.resolve('refused'), null]) {
    const { key, run } = charging()
    setup.provider.fault({ kind: 'errorAfter', reference: key })
    const running = run('at-most-once', { classify: () => said as never })
    await expect(running).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  }
})
