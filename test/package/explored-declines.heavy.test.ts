/** `explore` on the manual's job for a provider that declines in a successful response. The code is taken from its page. */
import { readFileSync } from 'node:fs'
import type pg from 'pg'
import { expect, test, vi } from 'vitest'
import { fencesOf } from '../../scripts/docs/markdown.ts'
import type { CallContext, LiveKind } from '../../src/index.ts'
import type { ExploredEnd, FakeProvider } from '../../tools/testing/index.ts'
import { builtExplore, builtTesting, problemOf } from '../support/built-explore.ts'
import { sized } from '../support/sized.ts'
import { transpile } from '../support/transpile.ts'

// An exploration is many runs.
vi.setConfig({ testTimeout: 1_200_000 })

const [{ createOnce }, { postgres }] = await Promise.all(
  ['effectively-once', 'effectively-once/postgres'].map((entry) => import(entry)),
)
const fences = fencesOf(readFileSync('docs/jobs/steps.md', 'utf8'))
const BLOCK = fences.find(({ code }) => code.includes('declined:'))?.code ?? ''

function optionsOf(code: string) {
  const program = transpile(code)
  const AsyncFunction = (async () => {}).constructor as FunctionConstructor
  const define = new AsyncFunction('once', 'createCharge', `${program}\nreturn { once, renewal, kinds: [renewal] }`)
  return {
    tables: 'create table invoices (id text, charge text)',
    provider: () => builtTesting.fakeProvider(),
    decline: { status: 201, body: { id: 'tr_1', status: 'failed' } },
    faultsMax: sized(1, 1, 2),
    app: ({ pool, provider }: { pool: pg.Pool; provider: FakeProvider }) =>
      define(createOnce({ store: postgres(pool) }), async (request: object, { idempotencyKey }: CallContext) => {
        const init = { method: 'POST', headers: { 'idempotency-key': idempotencyKey }, body: JSON.stringify(request) }
        const response = await fetch(`${provider.url}/payments`, init)
        return response.ok ? await response.json() : response
      }),
    start: ({ renewal }: { renewal: LiveKind<unknown, number, void> }) =>
      renewal.start({ scope: 'shop', key: 'invoice-7', payload: 900 }),
    async check({ faults, provider, query }: ExploredEnd<never, FakeProvider>) {
      const paid = faults.includes('decline') ? 0 : 1
      expect([provider.effects().length, (await query('select from invoices')).length]).toEqual([paid, paid])
    },
  }
}

test('steps.md: a renewal is booked once, unless it is declined', async () => {
  await builtExplore(optionsOf(BLOCK))
})

test('without the option declined, that job books a failed payment', async () => {
  expect(await problemOf(optionsOf(BLOCK.replace(/declined:.*/, '')))).toContain('declined with a 201')
})
