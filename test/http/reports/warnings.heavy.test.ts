/** On every framework, a failure of a route reaches `onError` once and the warnings summed up, and never the caller. */

import pg from 'pg'
import { afterAll, beforeAll, describe, type TestContext, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOnce, type Warning } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { tcpProxy } from '../../../tools/services/tcp-proxy.ts'
import { type Database, migratedDatabase } from '../../support/database.ts'
import { eventually } from '../../support/eventually.ts'
import type { Adapter, Route, ScenarioOptions } from '../../support/http/adapter.ts'
import { fastifyAdapter } from '../../support/http/adapters/fastify.ts'
import { fetchAdapter } from '../../support/http/adapters/fetch.ts'
import { send } from '../../support/http/client.ts'
import { ADAPTERS } from '../../support/http/everywhere.ts'
import { withWatches } from '../../support/watches.ts'

withWatches()

let database: Database
beforeAll(async () => {
  database = await migratedDatabase()
})
afterAll(() => database.drop())

const MODES: Readonly<Record<string, ScenarioOptions>> = {
  '/atomic': {},
  '/first-statement': { gate: 'first-statement' },
  '/run': { mode: 'run' },
  '/keyless': { required: false },
  '/keyless-double': { doubleSubmitMs: 1_000 },
}
const PATHS = Object.keys(MODES)
const created = async () => ({ status: 201 })
const never = () => new Promise<never>(() => {})

function inAllModes<Tx>(handler: Route<Tx>['handler'], options: ScenarioOptions = {}): Route<Tx>[] {
  return PATHS.map((path) => ({ path, handler, options: { ...MODES[path], ...options } }))
}

async function proxiedStore({ onTestFinished }: TestContext, schema?: string) {
  const proxy = await tcpProxy({ target: { port: Number(new URL(database.url).port) } })
  const pool = new pg.Pool({ connectionString: proxy.through(database.url), max: 4 }).on('error', () => {})
  onTestFinished(() => pool.end().then(() => proxy.close()))
  return { proxy, store: postgres(pool, { schema, acquireTimeoutMs: 60_000, answerTimeoutMs: 60_000 }) }
}

async function serve<Tx>(
  { onTestFinished }: TestContext,
  adapter: Adapter,
  store: Parameters<typeof createOnce<Tx>>[0]['store'],
  routes: Route<Tx>[],
  awaited?: string,
) {
  const warnings: Warning[] = []
  // On a very busy machine any request may be reported as slow.
  const ignored = ['without-key', 'routes-stalled', 'no-response'].filter((code) => code !== awaited)
  const errors: unknown[] = []
  const onError = (error: unknown) => errors.push(error)
  const once: LiveOnce<Tx> = createOnce({ store, onEvent: (one) => ignored.includes(one.code) || warnings.push(one) })
  const heard = routes.map((route) => ({ ...route, options: { writes: 'none', onError, ...route.options } as const }))
  const served = await adapter.serve(once, heard, { onError })
  onTestFinished(() => served.close().then(() => once.stop()))
  const post = (path: string) =>
    send(served.port, { path, body: '{}', ...(path.startsWith('/keyless') ? {} : { key: crypto.randomUUID() }) })
  return { once, warnings, errors, post, port: served.port }
}

test.concurrent('a silent handler is named before its time-out, unless its route is declared slow', async (t) => {
  const onOne = async (adapter: Adapter) => {
    const { promise: answered, resolve: answer } = Promise.withResolvers<void>()
    let started = 0
    const handler = () => {
      started++
      return answered.then(created)
    }
    const { warnings, post } = await serve(
      t,
      adapter,
      memory(),
      [
        { path: '/quick', handler: created },
        { path: '/slow', handler, options: { warnAfterMs: 120_000 } },
        ...inAllModes(handler),
      ],
      'no-response',
    )
    await post('/quick')
    const slow = post('/slow')
    await eventually('the slow handler', () => started > 0)
    const all = Promise.all([slow, ...PATHS.map(post)])
    await eventually('the warnings', () => warnings.length >= PATHS.length)
    answer()
    await all
    const named = warnings.map(
      ({ message }) => /^The handler of POST (\S+) .*has not answered/.exec(message)?.[1] ?? message,
    )
    t.expect(named.toSorted(), adapter.name).toEqual(PATHS.toSorted())
  }
  await Promise.all(ADAPTERS.map(onOne))
})

test.concurrent('a database that hangs is reported while the request still waits', async (t) => {
  const onOne = async ([path, options]: readonly [string, ScenarioOptions?]) => {
    const { proxy, store } = await proxiedStore(t)
    const held = proxy.hold(() => true)
    const { warnings, post, port } = await serve(
      t,
      fastifyAdapter,
      store,
      inAllModes(created, options),
      'routes-stalled',
    )
    const answer = path in MODES ? post(path) : send(port, { method: 'GET', path })
    await eventually('the warning', () => warnings.length > 0)
    held.disarm()
    held.release()
    await answer
    t.expect(warnings[0], path).toMatchObject({ code: 'routes-stalled' })
  }
  const requests = [['/atomic'], ['/atomic', { whenInProgress: 'wait' }], ['/keyless'], ['/operations/op_1']] as const
  await Promise.all(requests.map(onOne))
})

test.concurrent('a step that loses the database is reported, although Fastify answers its error', async (t) => {
  const { proxy, store } = await proxiedStore(t)
  const routes = inAllModes<pg.PoolClient>(({ once }) => {
    proxy.refuse()
    proxy.cut()
    return once.op.transaction('pay', created)
  })
  const { errors, post } = await serve(t, fastifyAdapter, store, routes)
  t.expect((await post('/run')).headers['content-type']).toBe('application/problem+json')
  t.expect(errors).toMatchObject([{ status: 503 }])
})

test.concurrent('a response that was sent but is not stored at the stop is reported', async (t) => {
  const { proxy, store } = await proxiedStore(t)
  const routes = inAllModes<pg.PoolClient>(async ({ once }) => {
    await once.op.transaction('pay', created)
    proxy.refuse()
    proxy.cut()
    return { status: 201 }
  })
  const { once, warnings, post } = await serve(t, fetchAdapter, store, routes)
  t.expect((await post('/run')).status).toBe(201)
  await once.stop({ stopTimeoutMs: 0 })
  await eventually('the warning', () => warnings.some(({ code }) => code === 'outcome-not-stored'))
})

describe.concurrent.each(ADAPTERS)('$name', (adapter) => {
  test('a dead database is one warning for all routes, and one more when it is back', async (t) => {
    const { proxy, store } = await proxiedStore(t)
    const { warnings, errors, post, port } = await serve(t, adapter, store, inAllModes(created))
    proxy.refuse()
    proxy.cut()
    const answers = await Promise.all([...PATHS.map(post), send(port, { method: 'GET', path: '/operations/op_1' })])
    t.expect(answers.map(({ status }) => status)).toEqual(answers.map(() => 503))
    t.expect(answers.map(({ text }) => text).join()).not.toContain('127.0.0.1')
    t.expect(errors).toMatchObject(answers.map(() => ({ code: 'STORE_UNAVAILABLE' })))
    await proxy.pass()
    await eventually('a commit', async () => (await post('/atomic')).status === 201)
    t.expect(warnings).toMatchObject([
      { code: 'routes-unavailable', message: t.expect.stringContaining(`127.0.0.1:${proxy.port}`) },
      { code: 'recovered' },
    ])
  })

  test('a full disk is an outage, whatever the handler makes of its error', async (t) => {
    const { store } = await proxiedStore(t)
    const write = (tx: pg.PoolClient) => tx.query('do $$ begin raise disk_full; end $$').then(created)
    const { warnings, errors, post } = await serve<pg.PoolClient>(t, adapter, store, [
      ...inAllModes<pg.PoolClient>(({ once }) => write(once.tx)),
      { path: '/caught', handler: ({ once }) => write(once.tx).catch(() => ({ status: 400 })) },
    ])
    const paths = ['/atomic', '/first-statement', '/keyless', '/caught']
    for (const path of paths) t.expect((await post(path)).status, path).toBe(503)
    t.expect(errors).toMatchObject(paths.map(() => ({ code: 'STORE_UNAVAILABLE' })))
    t.expect(warnings).toMatchObject([{ code: 'routes-unavailable', message: t.expect.stringContaining('Free space') }])
  })

  test('missing tables are one warning with the command', async (t) => {
    const { store } = await proxiedStore(t, 'never_migrated')
    const { warnings, errors, post } = await serve(t, adapter, store, inAllModes(created))
    for (const path of ['/atomic', '/run']) t.expect((await post(path)).text).not.toContain('never_migrated')
    t.expect(errors).toMatchObject([{ code: 'SCHEMA_MISSING' }, { code: 'SCHEMA_MISSING' }])
    t.expect(warnings).toMatchObject([{ code: 'tables-not-ready', message: t.expect.stringContaining('once migrate') }])
  })

  test('a time-out names the handler, and is not called too busy', async (t) => {
    const { warnings, errors, post } = await serve(t, adapter, memory(), inAllModes(never, { timeoutMs: 100 }))
    for (const answer of await Promise.all(PATHS.map(post))) {
      t.expect(answer.json()).toMatchObject({ status: 503, code: 'TOO_BUSY', title: 'The request timed out' })
    }
    const message = t.expect.stringMatching(/^The handler of POST \/.* did not answer within 100 ms/)
    t.expect(errors).toMatchObject(PATHS.map(() => ({ message })))
    t.expect(warnings.filter(({ code }) => code.startsWith('route'))).toMatchObject(
      PATHS.map(() => ({ code: 'route-timed-out', message })),
    )
  })

  test('a deadlock reaches onError once, and is not reported as an outage', async (t) => {
    const { store } = await proxiedStore(t)
    const routes = inAllModes<pg.PoolClient>(({ once }) =>
      once.tx.query(`do $$ begin raise 'secret' using errcode = '40P01'; end $$`).then(created),
    )
    const { warnings, errors, post } = await serve(t, adapter, store, routes)
    for (const path of ['/atomic', '/keyless']) t.expect((await post(path)).status).toBe(503)
    t.expect(errors).toMatchObject([{ cause: { code: '40P01' } }, { cause: { code: '40P01' } }])
    const conflict = { code: 'route-conflict', message: t.expect.stringContaining('503: a deadlock') }
    t.expect(warnings).toMatchObject([conflict, conflict])
    t.expect(JSON.stringify(warnings)).not.toContain('secret')
  })

  test('a lost commit of a request without a key does not invite a retry', async (t) => {
    const { proxy, store } = await proxiedStore(t)
    const routes = inAllModes<pg.PoolClient>(async ({ once }) => {
      await once.tx.query('select 1')
      proxy.swallow(() => true)
      return { status: 201 }
    })
    const { warnings, errors, post } = await serve(t, adapter, store, routes)
    t.expect((await post('/keyless')).status).toBe(500)
    t.expect(errors).toMatchObject([{ code: 'COMMIT_UNRESOLVED' }])
    t.expect(warnings).toMatchObject([{ message: t.expect.stringContaining('A retry would run again') }])
  })

  test("T16: the framework's error handler cannot show an error of the store to the caller", async (t) => {
    const { proxy, store } = await proxiedStore(t)
    proxy.refuse()
    const { post } = await serve(
      t,
      adapter,
      memory(),
      inAllModes(() => store.check().then(created)),
    )
    for (const { status, text } of await Promise.all(PATHS.map(post))) {
      t.expect(status).toBeGreaterThanOrEqual(500)
      t.expect(text).not.toContain('127.0.0.1')
    }
  })
})
