/** Usual set-ups work as they are, and a wrong one is reported before the first request. */
import pg from 'pg'
import { expect, inject, onTestFinished, test, vi } from 'vitest'
import { idempotency, operationStatus } from '../../src/adapters/frameworks/fetch/index.ts'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOnce, type ScopeInput, type Warning } from '../../src/index.ts'
import { memory } from '../../tools/memory/store/index.ts'
import { createDatabase, migratedDatabase } from '../support/database.ts'
import { eventually } from '../support/eventually.ts'

function route<Tx>(once: LiveOnce<Tx>, scope: ScopeInput, observe = false) {
  const options = { scope: () => scope, operation: 'POST /orders', observe }
  const handler = idempotency(once, options, (_, { operationRef }) => new Response(operationRef))
  return () => handler(new Request('http://127.0.0.1/orders', { method: 'POST', headers: { 'idempotency-key': 'k' } }))
}

test.each<[ScopeInput, ScopeInput]>([
  [7, '7'],
  [0, '0'],
  [2n ** 60n, '1152921504606846976'],
  [
    ['shop', 7],
    ['shop', '7'],
  ],
])('the scope %s is the same as its digits, in routes, status and transactions', async (numeric, text) => {
  const once = createOnce({ store: memory() })
  const ref = await (await route(once, numeric)()).text()
  expect((await route(once, text)()).headers.get('idempotent-replayed')).toBe('true')
  const status = await operationStatus(once, { scope: () => numeric })(
    new Request(`http://127.0.0.1/operations/${ref}`),
  )
  expect(await status.json()).toMatchObject({ state: 'completed' })
  await once.transaction({ scope: numeric, key: 'k', payload: null }, () => 'first')
  expect((await once.transaction({ scope: text, key: 'k', payload: null }, () => 'second')).value).toBe('first')
})

test.each([Number.NaN, 1.5, 2 ** 53])(
  'the scope %d is refused, because it may stand for several users',
  async (scope) => {
    const warnings: Warning[] = []
    const once = createOnce({ store: memory(), onEvent: (event) => warnings.push(event) })
    expect((await route(once, scope)()).status).toBe(500)
    expect(warnings[0]?.message).toContain('safe integers')
  },
)

/** Starts an application, by default without tables, outside a test runner, and lets its timers fire. */
function started<Defined>(
  define: (once: LiveOnce<pg.PoolClient>) => Defined,
  url = inject('postgresUrl'),
  schema = 'never_migrated',
) {
  const pool = new pg.Pool({ connectionString: url })
  onTestFinished(() => pool.end())
  const warnings: Warning[] = []
  const store = postgres(pool, { schema })
  const check = vi.spyOn(store, 'check')
  vi.stubEnv('NODE_ENV', 'production').useFakeTimers({ toFake: ['setTimeout'] })
  try {
    const defined = define(createOnce({ store, onEvent: (event) => warnings.push(event) }))
    vi.runOnlyPendingTimers()
    return { warnings, defined, checks: check.mock.calls.length, checked: check.mock.results[0]?.value as unknown }
  } finally {
    vi.unstubAllEnvs().useRealTimers()
  }
}

test('missing tables are reported once, with the command, before any request', async () => {
  const { warnings, checks } = started((once) => [route(once, 'a'), route(once, 'b')])
  await eventually('the report', () => warnings.length > 0)
  expect(checks).toBe(1)
  expect(warnings).toMatchObject([
    { code: 'tables-not-ready', message: expect.stringMatching(/never_migrated.*effectively-once migrate/) },
  ])
})

test.each(['throws', 400, 500, 201] as const)(
  'a request without a key reports missing tables, however its handler treats the failed query: %s',
  async (reaction) => {
    const pool = new pg.Pool({ connectionString: inject('postgresUrl') })
    onTestFinished(() => pool.end())
    const once = createOnce({ store: postgres(pool, { schema: 'never_migrated' }), quiet: true })
    const onError = vi.fn()
    const options = { scope: () => 'shop', operation: 'POST /orders', required: false, onError }
    const handler = idempotency(once, options, async (_, { tx }) => {
      await tx.query('select 1').catch(() => {})
      if (reaction === 'throws') throw new Error('The order failed')
      return new Response(null, { status: reaction })
    })
    expect((await handler(new Request('http://127.0.0.1/orders', { method: 'POST' }))).status).toBe(500)
    expect(onError.mock.calls[0]?.[0]).toMatchObject({ code: 'SCHEMA_MISSING' })
  },
)

test('the tables are not checked again if the application does it, and not at all for an observing route', async () => {
  const { checks, defined } = started((once) => {
    route(once, 'a')
    return once.check()
  })
  await expect(defined).rejects.toMatchObject({ code: 'SCHEMA_MISSING' })
  expect(checks).toBe(1)
  expect(started((once) => route(once, 'a', true)).checks).toBe(0)
})

test('missing tables are not reported if the application calls migrate while the check waits for a connection', async () => {
  const database = await createDatabase()
  onTestFinished(() => database.drop())
  const { warnings, defined, checked } = started((once) => {
    route(once, 'a')
    return once
  }, database.url)
  const migrated = defined.migrate()
  await expect(checked).rejects.toMatchObject({ code: 'SCHEMA_MISSING' })
  await migrated
  expect(warnings).toEqual([])
})

test('a role that may not read the table of routes is reported before any request', async () => {
  const database = await migratedDatabase()
  onTestFinished(() => database.drop())
  const owner = new pg.Pool({ connectionString: database.url })
  // A built-in role, so that the test leaves none on the server.
  await owner.query(`
    grant usage on schema effectively_once to pg_monitor;
    grant all on all tables in schema effectively_once to pg_monitor;
    revoke all on effectively_once.route from pg_monitor`)
  await owner.end()
  const url = new URL(database.url)
  url.searchParams.set('options', '-c role=pg_monitor')
  const { warnings } = started((once) => route(once, 'a'), url.href, 'effectively_once')
  await eventually('the report', () => warnings.length > 0)
  expect(warnings[0]?.message).toMatch(/table route.*GRANT/)
})

test("a test of Node's own runner that defines a route opens no connection", () => {
  vi.stubEnv('NODE_TEST_CONTEXT', 'child-v8')
  expect(started((once) => route(once, 'a')).checks).toBe(0)
})
