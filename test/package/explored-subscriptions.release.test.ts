/** `explore` on the example of docs/payments/subscriptions.md across deploys, and on the loop that docs/jobs/deploys.md warns of. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type pg from 'pg'
import { afterAll, expect, test, vi } from 'vitest'
import type { ExploredEnd, FakeProvider } from '../../tools/testing/index.ts'
import { builtExplore, builtTesting, problemOf } from '../support/built-explore.ts'
import { runExample } from '../support/example.ts'
import type { Shop } from '../support/scenes/explored-checkout.ts'

// An exploration is many runs.
vi.setConfig({ testTimeout: 1_200_000 })

type Given = { pool: pg.Pool; provider: FakeProvider }

const EXAMPLE = resolve('examples/tests/subscriptions.ts')
const DAY_MS = 86_400_000
const folder = mkdtempSync(resolve('.tmp/subscriptions-'))
afterAll(() => rmSync(folder, { recursive: true }))

async function appIn(file: string) {
  const { openService } = await import(file)
  return ({ pool, provider }: Given) => openService(pool, provider.url, () => {})
}

/** The example with these options in place of its handler. `added` is that handler with a further first step. */
function nextWith(name: string, options: string) {
  const added = `const added = (op, period) => op.transaction('announce', () => {}).then(() => bill(op, period))`
  const source = readFileSync(EXAMPLE, 'utf8').replace('handler: bill,', `${options},`)
  writeFileSync(join(folder, `${name}.ts`), source.replace('const billing =', `${added}\n$&`))
  return appIn(join(folder, `${name}.ts`))
}

const OPTIONS = {
  tables: (await import(EXAMPLE)).TABLES,
  async provider() {
    const provider = await builtTesting.fakeProvider()
    provider.fault({ kind: 'declined', reference: 'ann:0' })
    return provider
  },
  app: await appIn(EXAMPLE),
  start: ({ request, subscribe }: Shop) => request('subscribe-ann', (tx: unknown) => subscribe(tx, 'ann')),
  async check({ query, provider }: ExploredEnd<Shop, FakeProvider>) {
    const booked = (await query('select payment from invoices')).map(({ payment }) => payment)
    expect(provider.effects().map(({ id }) => id)).toEqual(booked)
    expect(booked).toHaveLength(1)
  },
  forMs: 30 * DAY_MS,
  faultsMax: 2,
}

test('a deploy that adds a step without a version is found', async () => {
  const next = await nextWith('forgotten', 'handler: added')
  expect(await problemOf({ ...OPTIONS, next, faultsMax: 1 })).toContain('STEP_CHANGED')
})

test.for([
  ['a version', 'version: 2, handler: added, earlier: { 1: bill }'],
  ['a list', 'version: 2, handler: added, earlier: { 1: [added, bill] }'],
] as const)('a deploy that adds a step charges once, with %s', async ([name, options]) => {
  await builtExplore({ ...OPTIONS, next: await nextWith(name.slice(2), options) })
})

test('examples/tests/subscriptions.test.ts passes', async () => {
  await expect(runExample('examples/tests/subscriptions.test.ts', {}, 1_100_000)).resolves.toBeDefined()
})

test('without forMs a subscription counts as endless, with that cure', async () => {
  expect(await problemOf({ ...OPTIONS, forMs: undefined })).toContain('the option forMs')
})

test('a loop over a list that a deploy changes is found, and one over a memo passes', async () => {
  const [core, { postgres }] = await Promise.all(['', '/postgres'].map((name) => import(`effectively-once${name}`)))
  const release =
    (sellers: string[], hasMemo: boolean) =>
    ({ pool }: Given) => {
      const once = core.createOnce({ store: postgres(pool) })
      const handler = async (op: Shop) => {
        for (const seller of hasMemo ? await op.memo('sellers', () => sellers) : sellers) {
          await op.transaction('pay', ({ tx }: Shop) =>
            tx.query('insert into paid values ($1)', [seller]).then(() => {}),
          )
          await op.sleep('rest', DAY_MS)
        }
      }
      return { once, payout: once.define('payout', { key: String, handler }) }
    }
  const options = (hasMemo: boolean) => ({
    tables: 'create table paid (seller text)',
    app: release(['B'], hasMemo),
    next: release(['A', 'B'], hasMemo),
    start: ({ payout }: Shop) => payout.add('march'),
    check: async ({ query }: ExploredEnd<Shop, FakeProvider>) =>
      (await query(`select from paid where seller = 'B'`)).length === 1,
    faultsMax: 1,
  })
  expect(await problemOf(options(false))).toContain('the next release is deployed')
  await builtExplore(options(true))
})
