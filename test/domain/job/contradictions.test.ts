/** Providers that go on failing, or that say two things at once: nothing is called without end, or a second time by mistake. */
import { expect, test } from 'vitest'
import { type AnswerKind, createOnce, type Delivery, found, notApplied, type Reconciled } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'

const operation = { scope: 'contradictions', key: '1', payload: null }

function failing(kind: AnswerKind, reconcile: () => Reconciled<string>) {
  const once = createOnce({ store: memory() })
  const keys: string[] = []
  const run = () =>
    once.run(operation, (op) =>
      op.effect('charge', {
        request: null,
        delivery: 'keyed',
        settleAfterMs: 0,
        patienceMs: 100,
        classify: () => kind,
        reconcile,
        call: (_request, { idempotencyKey }) => {
          keys.push(idempotencyKey)
          throw new Error('no result')
        },
      }),
    )
  return { once, keys, run }
}

test.each(['mismatch', 'storedFailure', 'ambiguous'] as const)(
  'I10: a provider that answers %s again and again is called a few times, though each time nothing has happened',
  async (kind) => {
    const { keys, run } = failing(kind, notApplied)
    await expect(run()).rejects.toThrow('no result')
    expect(keys.length).toBeLessThanOrEqual(5)
  },
)

test('I11: an effect that the provider calls applied is not repeated because a look does not find it', async () => {
  let answer: Reconciled<string> = notApplied()
  const { once, keys, run } = failing('applied', () => answer)
  for (let tries = 0; tries < 3; tries += 1) await expect(run()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  expect(keys).toHaveLength(1)
  expect(await once.admin.unfinished()).toMatchObject([{ state: 'unknown', unknownEffects: [{ name: 'charge' }] }])
  answer = found('ch_1')
  expect(await run()).toMatchObject({ state: 'succeeded', value: 'ch_1' })
  expect(keys).toHaveLength(1)
})

test('I11, I16: a person who knows better lets it be called again', async () => {
  const { once, keys, run } = failing('applied', notApplied)
  await expect(run()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  const act = { actor: 'ann', reason: 'not in the book of the provider' }
  const { scope, key } = operation
  expect(
    await once.admin.resolve({ scope, key, effect: 'charge' }, notApplied(), { ...act, againstEvidence: true }),
  ).toBe('resolved')
  await expect(run()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  expect(keys).toHaveLength(2)
})

test.each([
  ['mismatch', 'at-least-once'],
  ['storedFailure', 'at-least-once'],
  ['mismatch', 'keyed'],
  ['storedFailure', 'keyed'],
] as const)(
  'R18, B86: at-least-once: a provider that answers %s to a key gets another one, also after an intent that was %s',
  async (kind, earlier) => {
    const once = createOnce({ store: memory() })
    const keys: string[] = []
    const run = (delivery: Delivery) =>
      once.run(operation, (op) =>
        op.effect('mail', {
          request: null,
          delivery,
          patienceMs: 5_000,
          classify: () => kind,
          call: (_request, { idempotencyKey }) => {
            keys.push(idempotencyKey)
            if (new Set(keys).size === 1) throw new Error('of no use')
            return 'sent'
          },
        }),
      )
    if (earlier === 'keyed') await expect(run(earlier)).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    expect(await run('at-least-once')).toMatchObject({ state: 'succeeded', value: 'sent' })
    expect(new Set(keys).size).toBe(2)
  },
)

test.each(['at-least-once', 'keyed'] as const)(
  'R18, I10: at-least-once: a key that the provider has once called applied is kept, despite later answers, also after an intent that was %s',
  async (earlier) => {
    const once = createOnce({ store: memory() })
    const answers: AnswerKind[] = ['applied', 'ambiguous', 'mismatch']
    const keys: string[] = []
    const run = (delivery: Delivery) =>
      once.run(operation, (op) =>
        op.effect('mail', {
          request: null,
          delivery,
          patienceMs: 5_000,
          classify: () => answers[keys.length - 1],
          call: (_request, { idempotencyKey }) => {
            keys.push(idempotencyKey)
            if (keys.length <= answers.length) throw new Error('no result')
            return 'sent'
          },
        }),
      )
    if (earlier === 'keyed') await expect(run(earlier)).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    expect(await run('at-least-once')).toMatchObject({ state: 'succeeded', value: 'sent' })
    expect(keys).toEqual(Array(4).fill(keys[0]))
  },
)

test('R18: at-least-once: an object that the provider names as there is the result', async () => {
  const once = createOnce({ store: memory() })
  let calls = 0
  const run = once.run(operation, (op) =>
    op.effect('payment', {
      request: null,
      delivery: 'at-least-once',
      provider: 'gocardless',
      call: () => {
        calls += 1
        const links = { conflicting_resource_id: 'PM1' }
        const body = { error: { errors: [{ reason: 'idempotent_creation_conflict', links }] } }
        throw Object.assign(new Error('there'), { status: 409, body })
      },
    }),
  )
  expect(await run).toMatchObject({ state: 'succeeded', value: { id: 'PM1' } })
  expect(calls).toBe(1)
})
