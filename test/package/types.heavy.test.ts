import { describe, expect, test } from 'vitest'
import { compile } from '../support/compile.ts'

const using = (statement: string): string => `
import pg from 'pg'
import { createOnce, type KindHandler, rejected } from '../../src/index.ts'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { type LiveRouteContext, onceOf } from '../../src/adapters/frameworks/express/index.ts'
const once = createOnce({ store: postgres(new pg.Pool({ max: 2 })) })
export const result = ${statement}
`
const order = `{ scope: 'a', key: 'k', payload: 1 }`

describe('types', () => {
  const compiled = compile({
    complete: using(`once.transaction({ scope: ['acme', 'orders.create'], key: 'k', payload: {} }, async () => 1)`),
    noScope: using(`once.transaction({ key: 'k', payload: {} }, async () => 1)`),
    undefinedScope: using(`once.transaction({ scope: undefined, key: 'k', payload: {} }, async () => 1)`),
    noKey: using(`once.transaction({ scope: 'orders', payload: {} }, async () => 1)`),
    noPayload: using(`once.transaction({ scope: 'orders', key: 'k' }, async () => 1)`),
    statement: using(`once.statement({ key: 'k', payload: {} }, { text: 'select 1' })`),
    ownClient: using(
      `once.transaction({ scope: 'a', key: 'k', payload: 1 }, async ({ tx }) => { const own: pg.PoolClient = tx; return own.listenerCount("x") })`,
    ),
    refusedRun: using(
      `once.run({ scope: 'a', key: 'k', payload: 1 }, async () => ({ id: 1 })).then((outcome) => outcome.value.id)`,
    ),
    refusedKind: using(
      `once.define('pay', { handler: async () => ({ id: 1 }) }).run({ scope: 'a', key: 'k', payload: 1 }).then((outcome) => outcome.value.id)`,
    ),
    judgedRun: using(
      `once.run({ scope: 'a', key: 'k', payload: 1 }, async () => ({ id: 1 })).then((outcome) => outcome.state === 'rejected' ? outcome.rejection.codes : outcome.value.id)`,
    ),
    unknownOption: using(`createOnce({ store: postgres(new pg.Pool(), { shema: 'x' }) })`),
    pickedRoute: using("(({ tx, op }: Pick<LiveRouteContext<pg.PoolClient>, 'tx'>) => [tx, op])(onceOf(once, {}))"),
    once: using('once'),
    transaction: using(
      `await once.transaction(${order}, async () => Math.random() < 0.5 ? rejected({ code: 'NO' }) : { id: 1 })`,
    ),
    run: using(`await once.run(${order}, async () => 'paid')`),
    kind: using(`once.define('pay', { handler: async () => 1 })`),
    dateInTransaction: using(`once.transaction(${order}, async () => ({ lines: [{ at: new Date() }] }))`),
    dateInRun: using(`once.run(${order}, async () => new Date())`),
    dateInKind: using(`once.define('pay', { handler: async () => ({ at: new Date() }) })`),
    dateOrNull: using(`once.transaction(${order}, async () => ({ at: null as Date | null }))`),
    given: using(`(source: never) => [
      once.transaction(${order}, ({ downstreamKey }) => downstreamKey('a')),
      once.run(${order}, (op) => op.transaction('a', ({ downstreamKey }) => downstreamKey('a'))),
      once.define('a', { handler: (op) => op.onRejected(op.id, () => op.scope[op.attempt + 1]) }),
      [once.define('a', { handler() {} })].map((kind) => [kind.cancel(source), kind.startMany([])]),
      ((op) => op.sleep('a', 1)) satisfies KindHandler<pg.PoolClient, null, unknown>,
      onceOf(once, {}).op.onRejected('a', () => {}),
      once.chunk({ scope: 'a', name: 'a' }, ({ downstreamKey }) => downstreamKey('a')),
      once.consumer({ name: 'a', source, handle: ({ downstreamKey }) => downstreamKey('a') }),
    ]`),
    rejectedInStep: using(
      `once.run(${order}, (op) => op.transaction('a', async () => (Math.random() < 0.5 ? rejected('no') : { id: 1 })))`,
    ),
    rejectedInMemo: using(`once.run(${order}, (op) => op.memo('a', () => rejected('no')))`),
    dateInStep: using(`once.run(${order}, async (op) => void (await op.memo('a', () => new Date())))`),
    plainInStep:
      using(`<T, U extends { id: string }>(work: () => Promise<T>, row: U, any: any) => once.run(${order}, async (op) => {
      const same: T = await op.transaction('a', () => work())
      const kept: U = await op.memo('b', () => row)
      await op.memo('c', () => ({ rejection: 'plain' }))
      await op.memo('d', () => any)
      await op.memo('e', () => any as unknown)
      await op.memo('f', () => any as Record<PropertyKey, string>)
      await op.memo('g', () => Promise.reject(new Error([same, kept].join())))
    })`),
    wrapped: using(`<T>(work: () => Promise<T>) => once.transaction(${order}, () => work())`),
  })
  const errors = Object.fromEntries(Object.entries(compiled).map(([name, { errors }]) => [name, errors]))

  test('T1: an operation without scope does not compile, in any call that takes one', () => {
    expect(errors['complete']).toEqual([])
    for (const name of ['noScope', 'undefinedScope', 'statement']) {
      expect(errors[name]?.join('\n')).toMatch(/scope/i)
    }
  })

  test('an operation without key or payload does not compile', () => {
    expect(errors['noKey']?.join('\n')).toMatch(/key/)
    expect(errors['noPayload']?.join('\n')).toMatch(/payload|fingerprint/)
  })

  test("tx in every callback is the user's own client type", () => {
    expect(errors['ownClient']).toEqual([])
  })

  test("a declined payment cannot be taken for a success: the type of a run includes a provider's refusal", () => {
    for (const name of ['refusedRun', 'refusedKind']) {
      expect(errors[name]?.join('\n')).toMatch(/outcome.value' is possibly 'undefined'/)
    }
    expect(errors['judgedRun']).toEqual([])
  })

  test('a function that picks members of a route context takes the real one, and cannot use the others', () => {
    expect(errors['pickedRoute']).toEqual([expect.stringContaining("'op' does not exist")])
  })

  test('no member of a context, an op or a kind is optional', () => {
    expect(errors['given']).toEqual([])
  })

  test('a misspelt option does not compile', () => {
    expect(errors['unknownOption']?.join('\n')).toMatch(/shema/)
  })

  test.each([
    ['once', 'LiveOnce<PoolClient>'],
    ['transaction', 'Outcome<{ id: number; }, { readonly code: "NO"; }>'],
    ['run', 'Outcome<string, RefusedEffect>'],
    ['kind', 'LiveKind<PoolClient, unknown, number>'],
  ])('an editor shows the result of %s as %s', (name, type) => {
    expect(compiled[name]).toEqual({ errors: [], result: type })
  })

  test.each(['dateInTransaction', 'dateInRun', 'dateInKind', 'dateInStep'])(
    '%s does not compile: JSON cannot keep a Date',
    (name) => {
      expect(errors[name]?.join('\n')).toContain('stored as JSON, which cannot keep a Date (return date.toISOString())')
    },
  )

  test('a step that returns rejected() does not compile, and one that returns plain data does', () => {
    for (const name of ['rejectedInStep', 'rejectedInMemo']) {
      expect(errors[name]?.join('\n')).toContain('and rejected() from the handler')
    }
    expect(errors['plainInStep']).toEqual([])
  })

  test('a result that may be storable compiles: a nullable date, and the type parameter of a function around ours', () => {
    expect(errors['dateOrNull']).toEqual([])
    expect(errors['wrapped']).toEqual([])
  })
})
