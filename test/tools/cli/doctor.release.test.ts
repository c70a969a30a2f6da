/** Each finding of `doctor`, caused on a server of its own: the server of the run does not wait for the disk. */
import { randomBytes } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { pglite } from '../../../src/adapters/stores/pglite/index.ts'
import { type PostgresOptions, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { postgresJs } from '../../../src/adapters/stores/postgres-js/index.ts'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { freePort, type PostgresService, startPostgres } from '../../../tools/services/postgres.ts'
import { ADD_EVENT, BECOME_COPY } from '../../support/database.ts'
import { writeRow } from '../../support/process-rows.ts'
import { canStartPgBouncer, startPgBouncer } from '../../support/services/pgbouncer.ts'
import { startStandby } from '../../support/services/standby.ts'
import { advance } from '../../support/tables.ts'
import { configOf, doctor, found } from './doctor.ts'

const UNTIL = { timeout: 60_000, interval: 100 }
let server: PostgresService
let admin: pg.Pool

beforeAll(async () => {
  server = await startPostgres()
  admin = new pg.Pool({ connectionString: server.url, max: 1 })
  await admin.query(`create role app login password 'secret' in role pg_read_all_stats`)
  await admin.query('create database ready')
  const pool = new pg.Pool({ connectionString: server.urlOf('ready') })
  await postgres(pool).migrate()
  await pool.query(`grant usage on schema effectively_once to app;
    grant select, insert, update, delete on all tables in schema effectively_once to app;
    revoke insert, update, delete on effectively_once.migration, effectively_once.secret from app`)
  await pool.end()
}, 120_000)
afterAll(async () => {
  await admin?.end()
  await server?.stop()
})

function asApp(url: string): string {
  return Object.assign(new URL(url), { username: 'app', password: 'secret' }).href
}

function poolAt(connectionString: string): pg.Pool {
  const pool = new pg.Pool({ connectionString }).on('error', () => {})
  onTestFinished(() => pool.end())
  return pool
}

async function scene(template = 'ready') {
  const name = `t_${randomBytes(6).toString('hex')}`
  await admin.query(`create database ${name} template ${template}`)
  const [rootUrl, url] = [server.urlOf(name), asApp(server.urlOf(name))]
  const storeOf = (options?: PostgresOptions) => postgres(poolAt(url), options)
  return { name, url, rootUrl, root: poolAt(rootUrl), storeOf }
}

// The first test, because the standby copies every database.
test('a standby fails, and its primary warns that commits do not wait for it', async () => {
  const { name, url } = await scene()
  const standby = await startStandby(server)
  try {
    await standby.caughtUp()
    // The standby of the tests does not wait for the disk.
    expect(await found(asApp(standby.urlOf(name)))).toEqual(['error read-only', 'error fsync'])
    await expect.poll(() => found(url), UNTIL).toEqual(['warning asynchronous-standby'])
  } finally {
    await standby.stop()
  }
  await expect.poll(() => found(url), UNTIL).toEqual([])
}, 120_000)

test('a healthy database passes, and the output names what was not checked', async () => {
  const { url } = await scene()
  const { code, out } = await doctor(url)
  expect(out).toBe(
    [
      'Passed: connection, primary, schema, indexes, references, environment, cluster, durability, report of lost commits, pooler, rights, transactions of other roles, transactions, purge, clocks.',
      'Not checked: horizons. It needs a file for --config that imports your routes, consumers and jobs.',
      'Not checked: brokers and free disk space. doctor cannot see them.',
      '',
      'Errors: 0. Warnings: 0.',
    ].join('\n'),
  )
  expect(code).toBe(0)
})

test('a server that does not answer is one error, without the password', async () => {
  const url = `postgres://app:secret@127.0.0.1:${await freePort()}/shop`
  expect(await found(url)).toEqual(['error connection'])
  const { code, out } = await doctor(url)
  expect(code).toBe(1)
  expect(out).toMatch(/^error connection: Cannot connect .*\n {2}Consequence: .+\n {2}Cure: .+/)
  expect(out).toContain('The check "connection" must pass first.')
  expect(out).not.toContain('secret')
})

test('missing tables, a missing migration and hidden rows fail', async () => {
  const empty = await scene('template1')
  expect(await found(empty.url)).toEqual(['error schema'])
  expect((await doctor(empty.url)).out).toContain('Not checked: rights. The tables do not exist.')
  const { url, root } = await scene()
  await root.query('alter table effectively_once.outbox enable row level security')
  expect((await doctor(url)).out).toMatch(
    /^error schema: Row-level security.*\n.*\n {2}Cure: .*DISABLE ROW LEVEL SECURITY/,
  )
  await root.query(`delete from effectively_once.migration where name like '%process'`)
  expect((await doctor(url)).out).toMatch(/^error schema: .*lacks \d+_process.*\n.*\n {2}Cure: .*migrate/)
})

test.for([
  ['fsync', 'fsync'],
  ['full_page_writes', 'full-page-writes'],
] as const)('%s = off fails, unless it is accepted', async ([setting, code]) => {
  const { url } = await scene()
  const reloaded = async (statement: string, expected: string[]) => {
    await admin.query(statement)
    await admin.query('select pg_reload_conf()')
    await expect.poll(() => found(url), UNTIL).toEqual(expected)
  }
  await reloaded(`alter system set ${setting} = off`, [`error ${code}`])
  expect(await found(url, '--accept', code)).toEqual([`warning ${code}`])
  await reloaded(`alter system reset ${setting}`, [])
})

test('an error that has kept a check from running cannot be accepted', async () => {
  const { url } = await scene()
  const missing = Object.assign(new URL(url), { pathname: '/missing' }).href
  expect(await found(missing, '--accept', 'connection')).toEqual(['error connection'])
  expect(await found(url, '--schema', 'missing', '--accept', 'schema')).toContain('error schema')
})

test.for([
  ['database', 'alter database DB set synchronous_commit = off'],
  ['database user', 'alter role app in database DB set synchronous_commit = off'],
  // The server applies the settings of the role that logs in, not of the one that it changes to.
  [
    'database',
    `alter database DB set synchronous_commit = off; alter role app in database DB set role = 'pg_read_all_stats'`,
  ],
] as const)('synchronous_commit = off fails, and its cure ends that: %s, %s', async ([source, statement]) => {
  const { name, url, root } = await scene()
  await root.query(statement.replaceAll('DB', name))
  expect(await found(url)).toContain('error synchronous-commit')
  const { out } = await doctor(url)
  expect(out).toContain(`(source: ${source})`)
  await root.query(/ALTER ROLE.*/.exec(out)?.[0] ?? '')
  expect(await found(url)).not.toContain('error synchronous-commit')
})

test('the cure for a synchronous_commit that the connection sets names that place, which no ALTER ROLE overrides', async () => {
  const { url } = await scene()
  const { code, out } = await doctor(`${url}?options=-c%20synchronous_commit%3Doff`)
  expect(out).toMatch(/^error synchronous-commit: .*client.*\n.*\n {2}Cure: Remove it from .*connection string/)
  expect(code).toBe(1)
  const pool = poolAt(url).on('connect', (client) => void client.query('set synchronous_commit = off'))
  expect((await doctor(await configOf(createOnce({ store: postgres(pool) })))).out).toMatch(
    /^error synchronous-commit: .*session.*\n.*\n {2}Cure: Remove the SET/,
  )
})

test('a check that fails to run is an error, unlike one that does not apply', async () => {
  const { url, root } = await scene()
  await root.query('revoke execute on function pg_catalog.format(text, variadic "any") from public')
  const { code, out } = await doctor(url)
  expect(out).toMatch(/^error check-failed: The check "durability" could not run: .*permission denied/m)
  expect(code).toBe(1)
})

test('an unlogged table of the package fails, and one of the application warns', async () => {
  const { url, root } = await scene()
  await root.query('alter table effectively_once.inbox set unlogged; create unlogged table effectively_once.cache ()')
  expect(await found(url)).toEqual(['error unlogged', 'warning unlogged-own'])
  for (const [cure] of (await doctor(url)).out.matchAll(/ALTER TABLE.*/g)) await root.query(cure)
  expect(await found(url)).toEqual([])
})

test('missing rights fail, except those for the rows of processes, and the printed grants end that', async () => {
  const { url, root } = await scene()
  await root.query('revoke insert on effectively_once.process from app')
  expect(await found(url)).toEqual(['warning process-rights'])
  await root.query(`revoke delete on effectively_once.outbox, effectively_once.inbox from app;
    revoke execute on all functions in schema effectively_once from public;
    revoke usage on schema effectively_once from app`)
  expect(await found(url)).toEqual(['error schema', 'error rights', 'warning process-rights'])
  for (const [, cure = ''] of (await doctor(url)).out.matchAll(/Cure: Run as the owner of the tables: (.*)/g))
    await root.query(cure)
  expect(await found(url)).toEqual([])
})

test('the owner of the tables is a warning', async () => {
  expect(await found((await scene()).rootUrl)).toEqual(['warning owner'])
})

test('another environment fails, and doctor neither stores an environment nor lifts a sequence', async () => {
  const { url, root, storeOf } = await scene()
  const staging = createOnce({ store: storeOf({ environment: 'staging' }) })
  await staging.transaction({ scope: 's', key: 'order-4711', payload: null }, async ({ outbox }) => {
    for (const payload of [1, 2]) await outbox.add({ topic: 't', payload })
  })
  await root.query('alter sequence effectively_once.outbox_seq_seq restart')
  for (const _ of ['first', 'again']) expect(await found(await configOf(staging))).toEqual(['warning sequence-behind'])
  await storeOf({ environment: 'production' }).check()
  expect(await found(await configOf(staging))).toEqual(['error environment'])
  expect((await doctor(url)).out).toContain('Not checked: environment. The database belongs to production')
})

test('an emptied table of secrets fails, and its cure helps', async () => {
  const { url, root } = await scene()
  await root.query('delete from effectively_once.secret')
  expect(await found(url)).toEqual(['error reference-secret'])
  await root.query(/INSERT .*;/.exec((await doctor(url)).out)?.[0] ?? '')
  expect(await found(url)).toEqual([])
})

test('a copy with unfinished work fails', async () => {
  const { url, root } = await scene()
  await root.query(`${BECOME_COPY}; ${ADD_EVENT}`)
  expect(await found(url)).toEqual(['error other-cluster'])
})

describe.skipIf(!canStartPgBouncer)('PgBouncer', () => {
  test.for([
    ['transaction', ['warning pooler']],
    // The check of the purge needs a transaction.
    ['statement', ['error statement-pooler', 'error check-failed']],
  ] as const)('in %s mode is found', async ([mode, expected]) => {
    const { url } = await scene()
    const pooler = await startPgBouncer(url, { mode })
    onTestFinished(() => pooler.stop())
    expect(await found(pooler.through(url))).toEqual(expected)
  })
})

test('an open transaction and an overdue purge warn', async () => {
  const { url, root, storeOf } = await scene()
  await createOnce({ store: storeOf() }).transaction({ scope: 's', key: 'order-4711', payload: null }, () => null)
  await advance(root, 40 * 86_400_000)
  const client = await root.connect()
  try {
    await client.query('begin; lock effectively_once.outbox in row exclusive mode')
    await expect.poll(() => found(url), UNTIL).toEqual(['warning left-open', 'warning purge-overdue'])
  } finally {
    client.release(true)
  }
}, 120_000)

test('a wrong clock of this machine, or of a running process, warns', async () => {
  const { url, storeOf } = await scene()
  await writeRow(storeOf(), { host: 'web-1', clockAheadMs: -600_000 })
  await writeRow(storeOf(), { host: 'web-2', clockAheadMs: 40 })
  const now = Date.now
  const ahead = vi.spyOn(Date, 'now').mockImplementation(() => now() + 3 * 3_600_000)
  const { code, out } = await doctor(url).finally(() => ahead.mockRestore())
  expect(out.match(/^warning.*/gm)).toEqual([
    'warning clock: The clock of web-1 is 10 min behind that of the database.',
    'warning clock: The clock of this machine is 3 h ahead of that of the database.',
  ])
  expect(code).toBe(0)
})

test("the program's short retention and its missing slot for Debezium fail", async () => {
  const { storeOf } = await scene()
  const once = createOnce({
    store: storeOf(),
    quiet: true,
    outbox: { readBy: 'debezium' },
    horizon: { resubmitMs: 864_000_000 },
  })
  once.inbox({ name: 'pay', handle() {}, retentionMs: 864_000_000 })
  expect(await found(await configOf(once))).toEqual(['error not-captured', 'error horizon'])
})

test('postgres.js, PGlite and the memory store get the checks that apply', async () => {
  const { url } = await scene()
  const sql = (await import('postgres')).default(url)
  onTestFinished(() => sql.end())
  expect(await found(await configOf(createOnce({ store: postgresJs(sql) })))).toEqual([])
  expect(await found(await configOf(createOnce({ store: memory() })))).toEqual([])
  const embedded = pglite(undefined, { quiet: true })
  onTestFinished(() => embedded.end())
  const once = createOnce({ store: postgres(embedded) })
  await once.migrate()
  expect(await found(await configOf(once))).toEqual(['warning embedded'])
}, 120_000)
