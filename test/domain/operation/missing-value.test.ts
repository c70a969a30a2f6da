/** A missing value in a scope or key, on every entry point. test/released/missing-values.heavy.test.ts has the work that is stored already. */
import { randomUUID } from 'node:crypto'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { hasMissingValue } from '../../../src/domain/operation/missing-value.ts'
import { createOnce, type LiveOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { STORES } from '../../support/http/everywhere.ts'

test('the text of a missing value is found, and names that only resemble it pass', () => {
  const missing = [
    'undefined',
    'user_undefined',
    'user-undefined',
    'user.undefined',
    'ann@undefined',
    'undefined/orders',
    'undefined-7',
    '[object Promise]',
    'a:[object Object]:b',
  ]
  missing.push('null', 'NaN', 'user-null', 'user_NaN', 'user:null:orders', 'null/orders', 'order:A7:NaN')
  const names = [
    'null-island',
    'ann.null@example.org',
    'nullable',
    'annull',
    'Nancy',
    'undefinedness',
    'undefined.jpg',
    'ann@undefined.io',
    'lodash.isundefined',
    'undefined2',
    'V1StGXR8_Z5jdHi6B-NaN',
  ]
  for (const spelled of [(text: string) => text, (text: string) => JSON.stringify([text, 'orders'])]) {
    expect(missing.filter((text) => !hasMissingValue(spelled(text)))).toEqual([])
    expect(names.filter((text) => hasMissingValue(spelled(text)))).toEqual([])
  }
})

type Named = { readonly scope: string; readonly key: string }
type Entry = (once: LiveOnce<unknown>, job: Named & { readonly payload: null }, work: () => null) => Promise<unknown>

const inWork = (once: LiveOnce<unknown>, work: (tx: unknown) => Promise<unknown>) =>
  once.transaction({ scope: 'outer', key: randomUUID(), payload: null }, async ({ tx }) => void (await work(tx)))
const plain = (once: LiveOnce<unknown>, handler: () => null) => once.define<null, null>('plain', { handler })
const keyed = (once: LiveOnce<unknown>, name = 'keyed') =>
  once.define(name, { key: ({ key }: Named) => key, scope: ({ scope }: Named) => scope, handler: () => null })

const ENTRIES: Readonly<Record<string, Entry>> = {
  transaction: (once, job, work) => once.transaction(job, work),
  run: (once, job, work) => once.run(job, work),
  start: (once, job, work) => plain(once, work).start(job),
  'start in a work': (once, job, work) => inWork(once, () => plain(once, work).start(job)),
  startIn: (once, job, work) => inWork(once, (tx) => plain(once, work).startIn(tx, job)),
  startMany: (once, job, work) => plain(once, work).startMany([job]),
  'startMany in a work': (once, job, work) => inWork(once, () => plain(once, work).startMany([job])),
  'kind.run': (once, job, work) => plain(once, work).run(job),
  add: (once, job) => keyed(once).add(job),
}

describe.each(Object.entries(STORES))('on %s', (_name, harness) => {
  test('each entry point refuses it before any work, and takes a name that only resembles it', async () => {
    const opened = await harness.open()
    onTestFinished(() => opened.close())
    const once = createOnce({ store: opened.store, quiet: true })
    for (const [name, entry] of Object.entries(ENTRIES)) {
      const work = vi.fn(() => null)
      const call = (scope: string, key: string) => entry(once, { scope, key, payload: null }, work)
      for (const key of ['7', 'cart:7'])
        await expect(call('user:undefined', key), name).rejects.toThrow(/scope has a missing value/)
      await expect(call('user:7', 'cart:undefined'), name).rejects.toMatchObject({ code: 'IDEMPOTENCY_KEY_INVALID' })
      expect(work).not.toHaveBeenCalled()
      await call('null-island', `${name}:ann.null@example.org`)
    }
    for (const stream of [
      { scope: 'user:undefined', name: 'import' },
      { scope: 'user:7', name: 'import-null' },
    ])
      await expect(once.chunk(stream, () => 1)).rejects.toThrow('missing value')
  })
})

test("weakKeys: 'allow' admits such a key and no scope with undefined, and a key with a record replays but starts no further run", async () => {
  const store = memory()
  const [allowing, once] = [createOnce({ store, weakKeys: 'allow' }), createOnce({ store })]
  const order = { scope: 'user:7', key: 'cart:undefined', payload: null }
  await allowing.transaction(order, () => 'first')
  expect(await once.transaction(order, () => 'second')).toMatchObject({ value: 'first' })
  await expect(allowing.transaction({ ...order, scope: 'user:undefined' }, () => null)).rejects.toThrow(TypeError)
  expect(await allowing.transaction({ ...order, scope: 'dev-null' }, () => 'own')).toMatchObject({ value: 'own' })

  const job = { ...order, scope: 'jobs' }
  await plain(allowing, () => null).start(job)
  const kind = plain(once, () => null)
  expect(await kind.start(job)).toBe('exists')
  await expect(kind.start(job, { whenExists: 'latest' })).rejects.toMatchObject({ code: 'IDEMPOTENCY_KEY_INVALID' })
})

test("a kind's weakKeys comes before that of createOnce", async () => {
  const define = (shared: 'allow' | 'report', weakKeys: 'allow' | 'refuse') =>
    createOnce({ store: memory(), quiet: true, weakKeys: shared }).define('invite', {
      key: ({ key }: Named) => key,
      scope: ({ scope }: Named) => scope,
      weakKeys,
      handler: () => null,
    })
  const allowing = define('report', 'allow')
  expect(await allowing.add({ scope: 'dev-null', key: 'file:undefined' })).toBe('started')
  expect(await allowing.run(allowing.job({ scope: 'team-NaN', key: 'cart:7' }))).toMatchObject({ state: 'succeeded' })
  await expect(allowing.add({ scope: 'user:undefined', key: 'cart:7' })).rejects.toThrow('missing value')
  await expect(define('allow', 'refuse').add({ scope: 'user:7', key: '2027-01-09' })).rejects.toThrow('a date')
})

test('the name of a kind is no missing value, and hides none', async () => {
  const kind = keyed(createOnce({ store: memory(), quiet: true }), 'drop-null')
  expect(await kind.add({ scope: 'user:7', key: 'cart:7' })).toBe('started')
  await expect(kind.add({ scope: 'user:null', key: 'cart:7' })).rejects.toThrow('missing value')
  await expect(kind.add({ scope: 'user:7', key: 'cart:null' })).rejects.toThrow('missing value')
})

test('a sound job cannot start children with a missing value', async () => {
  const once = createOnce({ store: memory(), quiet: true })
  const child = keyed(once)
  const lines = [{ scope: 'user:7', key: 'line:undefined' }]
  const parent = once
    .define('parent', {
      handler: async (op, _payload: null) => void (await op.startChildren('lines', child, lines, { mayStay: true })),
    })
    .run({ scope: 'user:7', key: 'order:7', payload: null })
  await expect(parent).rejects.toMatchObject({ code: 'IDEMPOTENCY_KEY_INVALID' })
})
