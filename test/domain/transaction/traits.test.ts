/** How the flows follow the traits of a store. Each test has a control without the trait. */
import { expect, test } from 'vitest'
import type { StoreTraits } from '../../../src/contracts/store/traits.ts'
import { createOnce } from '../../../src/index.ts'
import { withOverrides } from '../../../src/shared/with-overrides.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { bareStore } from '../../support/scenes/partial-store.ts'

const ORDER = { scope: 'orders', key: 'order-8812', payload: null }
const CONFLICT = new Error('write conflict')

test.for([
  [{ asksFirst: true }, 1],
  [{}, 2],
] as const)(
  'with the traits %j, a handler without `eager` starts %i time(s) for two deliveries',
  async ([traits, expected]) => {
    const whole = memory()
    const once = createOnce({ store: { ...bareStore(whole, traits), inbox: whole.inbox } })
    let starts = 0
    const inbox = once.inbox({ name: 'billing', eager: false, handle: () => void starts++ })
    for (let calls = 0; calls < 2; calls++) await inbox.receive({ id: 'm-1', body: {} })
    expect(starts).toBe(expected)
  },
)

test.for([
  [{ exclusive: false }, 1],
  [{}, 2],
] as const)('with the traits %j, a duplicate with a stale look-up runs %i time(s)', async ([traits, expected]) => {
  const whole = memory()
  await createOnce({ store: whole }).transaction(ORDER, () => 'first')
  let staleLooks = 1
  const lookup = async (id: string) => (staleLooks-- > 0 ? undefined : await whole.operations.lookup(id))
  const once = createOnce({ store: bareStore(whole, traits, { lookup }) })
  let runs = 0
  expect(await once.transaction(ORDER, () => ++runs, { optimistic: true })).toMatchObject({ value: 'first' })
  expect(runs).toBe(expected)
})

test('a store that cannot prove "not committed" tries a lost commit again, and commits once', async () => {
  const outcomes = []
  for (const traits of [{ provesNoCommit: false }, {}]) {
    const whole = memory()
    const { operations } = bareStore(whole)
    let losses = 1
    const store = bareStore(whole, traits, {
      verifyCommit: async () => 'unresolved',
      async openGuarded(attempt, options) {
        const transaction = await operations.openGuarded(attempt, options)
        const commit = () => transaction.rollback().then(() => 'unresolved' as const)
        return losses-- > 0 ? withOverrides(transaction, { commit }) : transaction
      },
    })
    const call = createOnce({ store }).transaction(ORDER, () => 'done')
    outcomes.push(await call.catch((error: unknown) => error))
  }
  expect(outcomes).toMatchObject([{ value: 'done', replayed: false }, { code: 'COMMIT_UNRESOLVED' }])
})

/** A work that meets so many conflicts, on a store that knows them. */
function contended(traits: StoreTraits, conflicts: number) {
  const whole = memory()
  const failureOf = (error: unknown) => (error === CONFLICT ? 'retry' : 'other')
  const store = { ...whole, traits, operations: withOverrides(whole.operations, { failureOf }) }
  const scene = {
    runs: 0,
    once: createOnce({ store: { ...store, inbox: withOverrides(whole.inbox, { failureOf }) }, quiet: true }),
    work: () => {
      if (++scene.runs <= conflicts) throw CONFLICT
      return 'done'
    },
  }
  return scene
}

test.concurrent('where writers do not wait, conflicts of an operation or a step use up no attempts', async () => {
  for (const conflictsAtOnce of [true, false]) {
    const [own, step] = [contended({ conflictsAtOnce }, 3), contended({ conflictsAtOnce }, 3)]
    const ends = await Promise.allSettled([
      own.once.transaction(ORDER, own.work, { attemptsMax: 3 }),
      step.once.run(ORDER, (op) => op.transaction('book', step.work)),
    ])
    expect(ends.map(({ status }) => status)).toEqual(Array(2).fill(conflictsAtOnce ? 'fulfilled' : 'rejected'))
  }
})

test.concurrent('where writers do not wait, a message outlasts more conflicts than elsewhere', async () => {
  const { once, work } = contended({ conflictsAtOnce: true }, 6)
  const inbox = once.inbox({ name: 'billing', handle: work })
  expect(await inbox.receive({ id: 'm-1', body: {} })).toMatchObject({ outcome: 'applied' })
})

test.concurrent('the waiting for a hot row ends with timeoutMs, and attemptsMax: 1 never repeats the work', async () => {
  const [hot, single] = [contended({ conflictsAtOnce: true }, Infinity), contended({ conflictsAtOnce: true }, 1)]
  await expect(hot.once.transaction(ORDER, hot.work, { timeoutMs: 100 })).rejects.toThrow()
  await expect(single.once.transaction(ORDER, single.work, { attemptsMax: 1 })).rejects.toBe(CONFLICT)
  expect(single.runs).toBe(1)
})
