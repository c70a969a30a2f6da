/** `migrate` installs the SQL functions, and only ever raises their revision. */
import { execFile, spawn } from 'node:child_process'
import { once as eventOf } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import type { Functions } from '../../../../src/adapters/stores/postgres/schema/functions.ts'
import { migrate, runMigrations } from '../../../../src/adapters/stores/postgres/schema/migrate.ts'
import {
  checkSchema,
  shippedFunctions,
  shippedMigrations,
} from '../../../../src/adapters/stores/postgres/schema/schema.ts'
import { postgresJs } from '../../../../src/adapters/stores/postgres-js/index.ts'
import { createOnce } from '../../../../src/index.ts'
import { checksOf } from '../../../../tools/cli/doctor/checks.ts'
import { esbuildOf } from '../../../../tools/drill/file/compile.ts'
import { createDatabase, migratedDatabase } from '../../../support/database.ts'
import { eventually } from '../../../support/eventually.ts'
import { DRIVERS } from '../../../support/postgres-js.ts'
import { programOf } from '../../../support/processes/program.ts'

const FILES = await shippedMigrations()
const TODAY = await shippedFunctions()
const OF_0_6 = FILES.filter(({ version }) => version <= 58)

/** The functions of a later release, in which `cluster_id` returns the number of revisions since today's. */
const later = (by: number, more = ''): Functions => ({
  revision: TODAY.revision + by,
  checksum: `other${Math.abs(by)}`,
  sql: `${TODAY.sql}create or replace function :schema.cluster_id() returns bigint language sql as $$ select ${by} $$;\n${more}\n`,
})

async function open(make = migratedDatabase) {
  const database = await make()
  const pool = new pg.Pool({ connectionString: database.url, max: 20 })
  onTestFinished(() => pool.end().then(() => database.drop()))
  const column = async (text: string) => (await pool.query({ text, rowMode: 'array' })).rows.flat()
  return {
    url: database.url,
    pool,
    column,
    install: (functions: Functions, dryRun = false) => runMigrations(pool, FILES, { dryRun }, functions),
    /** Changes with each write to one of our functions. */
    versions: () =>
      column(`select xmin::text from pg_proc where pronamespace = 'effectively_once'::regnamespace order by oid`),
  }
}

/** A pool whose role has no rights yet. */
async function roleIn(url: string, owner: pg.Pool) {
  const name = `eo_functions_${new URL(url).pathname.slice(1)}`
  await owner.query(`create role ${name}`)
  const pool = new pg.Pool({ connectionString: url, options: `-c role=${name}` })
  onTestFinished(async () => {
    await pool.end()
    await owner.query(`drop owned by ${name}; drop role ${name}`)
  })
  return { name, pool }
}

test('of sixteen nodes that migrate at once, one installs the functions, and a later call writes nothing', async () => {
  const { pool, column, versions } = await open(createDatabase)
  await runMigrations(pool, OF_0_6)
  const reports = await Promise.all(Array.from({ length: 16 }, () => migrate(pool)))
  expect(reports.flatMap(({ functions }) => functions ?? [])).toMatchObject([{ before: null, after: TODAY.revision }])
  expect(await column('select * from effectively_once.functions_revision()')).toEqual([TODAY.revision, TODAY.checksum])
  const before = await versions()
  expect(await migrate(pool)).not.toHaveProperty('functions')
  expect(await versions()).toEqual(before)
})

test('an older process accepts newer functions, and does not put its own back', async () => {
  const { pool, column, install } = await open()
  expect(await install(later(1))).toMatchObject({
    steps: [],
    functions: { before: TODAY.revision, after: TODAY.revision + 1 },
  })
  await checkSchema(pool)
  for (const dryRun of [true, false]) expect(await migrate(pool, { dryRun })).not.toHaveProperty('functions')
  expect(await column('select effectively_once.cluster_id()')).toEqual(['1'])
})

test('releases that migrate at once leave the newest functions', async () => {
  const { column, install } = await open()
  await Promise.all([3, 1, 5, 2, 4].map((by) => install(later(by))))
  expect(await column('select effectively_once.cluster_id()')).toEqual(['5'])
})

test('the SQL of a dry run that is applied after newer functions fails, and changes nothing', async () => {
  const { pool, column, install } = await open()
  const { functions } = await install(later(1), true)
  await install(later(2))
  await expect(pool.query(functions?.sql ?? '')).rejects.toThrow('the schema has newer functions')
  expect(await column('select effectively_once.cluster_id()')).toEqual(['2'])
})

test('other functions under the same revision are refused', async () => {
  const { install } = await open()
  await expect(install(later(0))).rejects.toMatchObject({
    code: 'SCHEMA_NEWER',
    message: expect.stringContaining(`other SQL functions under revision ${TODAY.revision}`),
  })
})

test.for([
  ['none', undefined, ''],
  ['older ones', later(-1), ` and has revision ${TODAY.revision - 1}`],
] as const)('check, start and doctor require the functions where the schema has %s', async ([, functions, has]) => {
  const { pool } = await open(createDatabase)
  await runMigrations(pool, FILES, {}, functions)
  const once = createOnce({ store: postgres(pool), quiet: true })
  onTestFinished(() => once.stop())
  const lack = `lacks revision ${TODAY.revision} of the SQL functions${has}`
  const refusal = {
    code: 'SCHEMA_MISSING',
    message: expect.stringContaining(lack),
    hint: expect.stringContaining('migrate'),
  }
  await expect(once.check()).rejects.toMatchObject(refusal)
  const worker = once.worker({ kinds: [once.define('mail', { handler: () => {} })] })
  await expect(worker.start()).rejects.toMatchObject(refusal)
  const doctor = (await checksOf(once, false)).find(({ name }) => name === 'schema')
  expect(await doctor?.run()).toMatchObject([{ level: 'error', fact: expect.stringContaining(lack) }])
  await once.migrate()
  await once.check()
})

test('grants and revokes of 0.6.0 stay, and a role that only reads the versions needs no new one', async () => {
  const { url, pool, column } = await open(createDatabase)
  await runMigrations(pool, OF_0_6)
  const role = await roleIn(url, pool)
  await pool.query(`grant usage on schema effectively_once to ${role.name};
    grant select on effectively_once.migration to ${role.name};
    alter default privileges revoke execute on functions from public;
    revoke execute on all functions in schema effectively_once from public;
    grant execute on function effectively_once.lift_sequences, effectively_once.cluster_id to ${role.name}`)
  const executable = `select proname::text from pg_proc
    where pronamespace = 'effectively_once'::regnamespace and has_function_privilege('${role.name}', oid, 'execute') order by 1`
  await migrate(pool)
  expect(await column(executable)).toEqual(['cluster_id', 'lift_sequences'])
  await checkSchema(role.pool)
  expect(await migrate(role.pool)).not.toHaveProperty('functions')
  await expect(runMigrations(role.pool, FILES, {}, later(1))).rejects.toMatchObject({
    code: 'SCHEMA_MISSING',
    hint: expect.stringContaining('Migrate as the owner'),
  })
})

test('a process that is killed while it installs leaves the former functions, and the next one finishes', async () => {
  const { url, pool, column, install, versions } = await open()
  const before = await versions()
  const holder = await pool.connect()
  await holder.query('select pg_advisory_lock(4714)')
  const functions = later(1, 'select pg_advisory_xact_lock(4714);')
  const child = spawn(process.execPath, [await programOf('migrate.ts')], {
    env: {
      ...process.env,
      DATABASE_URL: url,
      FUNCTIONS: JSON.stringify({ ...functions, sql: functions.sql.slice(TODAY.sql.length) }),
    },
    stdio: 'inherit',
  })
  const waiters = `select pid from pg_stat_activity where datname = current_database() and wait_event = 'advisory'`
  await eventually('the child has replaced a function, and waits', async () => (await column(waiters)).length > 0)
  child.kill('SIGKILL')
  await eventOf(child, 'exit')
  holder.release(true)
  expect(await versions()).toEqual(before)
  expect((await install(functions)).functions).toMatchObject({ before: TODAY.revision })
})

test('a trigger that is written as the README shows is made once, and later installations do not lock its table', async () => {
  const { pool, column, install } = await open()
  const [block] = /do \$trigger\$.*?\$trigger\$;/s.exec(await readFile('scripts/build/README.md', 'utf8')) ?? []
  const source = `create or replace function :schema.step_count() returns trigger language plpgsql as $$ begin return null; end $$;\n${block}`
  await install(later(1, source))
  const holder = await pool.connect()
  await holder.query('begin; lock table effectively_once.step in row exclusive mode')
  await install(later(2, source)).finally(() => holder.release(true))
  expect(await column(`select tgname from pg_trigger where tgname = 'step_count'`)).toEqual(['step_count'])
})

test.for(['3', '4'] as const)('postgres.js %s installs the functions once', async (major) => {
  const { url, pool } = await open(createDatabase)
  const sql = DRIVERS[major](url)
  onTestFinished(() => sql.end())
  expect((await postgresJs(sql).migrate()).functions).toMatchObject({ after: TODAY.revision })
  expect(await postgresJs(sql).migrate()).not.toHaveProperty('functions')
  await checkSchema(pool)
})

test('a bundle of the built package installs the functions without any file of the package', async () => {
  const { url, pool } = await open(createDatabase)
  const folder = await mkdtemp(join(tmpdir(), 'effectively-once-bundle-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const outfile = join(folder, 'main.cjs')
  const contents = `import pg from 'pg'
    import { postgres } from 'effectively-once/postgres'
    const pool = new pg.Pool({ connectionString: '${url}' })
    postgres(pool).migrate().then(() => pool.end())`
  const esbuild = await esbuildOf(import.meta.filename)
  await esbuild?.build({
    stdin: { contents, resolveDir: '.' },
    outfile,
    bundle: true,
    platform: 'node',
    external: ['pg-native'],
  })
  await promisify(execFile)(process.execPath, [outfile], { cwd: folder })
  await checkSchema(pool)
})
