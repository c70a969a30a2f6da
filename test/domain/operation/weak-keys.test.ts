/** Keys that two intents are likely to share, on every entry point where a caller chooses the key. */
import { randomUUID } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { weaknessOf } from '../../../src/domain/operation/weak-key.ts'
import { weaknessOfSent } from '../../../src/http/request/weak-key.ts'
import { createOnce, type LiveOnce, type OnceOptions, type Warning } from '../../../src/index.ts'
import { STORES } from '../../support/http/everywhere.ts'

const NOW = new Date()
const WEAK = [
  '1',
  '42',
  '2026-12-25',
  '25.12.2026',
  '12/25/2026',
  '20261225',
  'undefined',
  '[object Object]',
  '{{key}}',
]
const INSTANTS = [NOW.toISOString(), String(NOW), NOW.toUTCString(), NOW.toDateString(), String(NOW.getTime())]
const NATURAL = ['invoice:8812', 'order-7', 'report:2026-12-25', '2026-12-25/acme', 'evt_1NG8Du2eZvKYlo2CUI79vXWy']
const PROVIDERS = ['820982911946154508', '7914073381342284', '01ARZ3NDEKTSV4RRFFQ69G5FAV', '1712345678.000200']

test('R54: counters, dates and placeholders are weak, and natural keys are not', () => {
  for (const weakness of [weaknessOf, weaknessOfSent]) {
    const zeros = '00000000-0000-0000-0000-000000000000'
    expect([...WEAK, ...INSTANTS, zeros].filter((key) => weakness(key) === undefined)).toEqual([])
    expect([...NATURAL, ...PROVIDERS, randomUUID()].filter((key) => weakness(key) !== undefined)).toEqual([])
  }
})

test("R54: the id of a row is a natural key in the application's code, and a weak one from a client", () => {
  const keys = ['8812', 'abc', 'test', 'xxxxxxxx']
  expect(keys.filter((key) => weaknessOf(key) !== undefined)).toEqual([])
  expect(keys.filter((key) => weaknessOfSent(key) === undefined)).toEqual([])
})

type Entry = (once: LiveOnce<unknown>, scope: string, key: string) => Promise<unknown>

const inWork = (once: LiveOnce<unknown>, work: (tx: unknown) => Promise<unknown>) =>
  once.transaction({ scope: 'outer', key: randomUUID(), payload: null }, async ({ tx }) => void (await work(tx)))
const kindOf = (once: LiveOnce<unknown>) => once.define('weak', { handler: (_op, _payload: null) => null })

const ENTRIES: Readonly<Record<string, Entry>> = {
  transaction: (once, scope, key) => once.transaction({ scope, key, payload: null }, () => null),
  run: (once, scope, key) => once.run({ scope, key, payload: null }, () => null),
  start: (once, scope, key) => kindOf(once).start({ scope, key, payload: null }),
  startIn: (once, scope, key) => inWork(once, (tx) => kindOf(once).startIn(tx, { scope, key, payload: null })),
  'kind.run': (once, scope, key) => kindOf(once).run({ scope, key, payload: null }),
  async route(once, scope, key) {
    const options = { scope: () => scope, operation: 'POST /weak', writes: 'none' } as const
    const route = idempotency(once, options, () => new Response('done'))
    const response = await route(
      new Request('http://127.0.0.1/', { method: 'POST', headers: { 'idempotency-key': key } }),
    )
    if (!response.ok) throw Object.assign(new Error('refused'), await response.json())
  },
}
const ON_POSTGRES: Readonly<Record<string, Entry>> = {
  statement: (once, scope, key) => once.statement({ scope, key, payload: null }, { text: 'select 1 as one' }),
  claim: (once, scope, key) =>
    inWork(once, async (tx) => {
      const answer = await once.in(tx).claim({ scope, key, payload: null })
      if (answer.kind === 'claimed') await once.in(tx).succeed(answer.claim, null)
    }),
}

describe.each(Object.entries(STORES))('on %s', (name, harness) => {
  test('R54: each entry point reports a weak key once for each scope, or refuses it unless it is in use already', async () => {
    const opened = await harness.open()
    const lines: string[] = []
    const onEvent = ({ code, message }: Warning) => code === 'weak-key' && lines.push(message)
    const onceWith = (weakKeys?: OnceOptions<unknown>['weakKeys']) =>
      createOnce({ store: opened.store, onEvent, weakKeys })
    try {
      for (const [scope, call] of Object.entries({ ...ENTRIES, ...(name === 'postgres' ? ON_POSTGRES : {}) })) {
        const reporting = onceWith()
        for (const key of ['invoice:8812', '1', '2026-12-25']) await call(reporting, scope, key)
        await call(onceWith('allow'), scope, '2')
        expect(lines.splice(0), scope).toEqual([expect.stringMatching(`scope \\["${scope}".* is a small number`)])

        await expect(call(onceWith('refuse'), scope, '3'), scope).rejects.toMatchObject({
          code: 'IDEMPOTENCY_KEY_INVALID',
        })
        await call(onceWith('refuse'), scope, '1')
      }
      await onceWith('refuse').chunk({ scope: 'own', name: 'keys' }, () => 1)
      expect(lines).toEqual([])
    } finally {
      await opened.close()
    }
  })
})
