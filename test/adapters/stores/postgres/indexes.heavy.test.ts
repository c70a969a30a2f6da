import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { migrate } from '../../../../src/adapters/stores/postgres/schema/migrate.ts'
import { postgresJs } from '../../../../src/adapters/stores/postgres-js/index.ts'
import { migratedDatabase } from '../../../support/database.ts'
import { eventually } from '../../../support/eventually.ts'
import { migratedPglite } from '../../../support/migrated-pglite.ts'
import { DRIVERS } from '../../../support/postgres-js.ts'
import { canStartPgBouncer, startPgBouncer } from '../../../support/services/pgbouncer.ts'

const SCOPE = { index: 'scope' } as const
const rows = (count: number) => `
  insert into effectively_once.operation (id, token, state, fingerprint_mode, fingerprint, scope, outcome_version, expires_at)
  select gen_random_uuid(), gen_random_uuid(), 'succeeded', 'raw', '', '["' || n || '"]', 1, now() + interval '1 day'
  from generate_series(1, ${count}) n`
const STATE = "select indisvalid from pg_index where indexrelid = to_regclass('effectively_once.operation_scope')"

/** A database without the optional index, whose table of operations is too large to be locked. */
async function large() {
  const database = await migratedDatabase()
  const closers: (() => Promise<unknown>)[] = []
  onTestFinished(async () => {
    for (const close of closers.reverse()) await close()
    await database.drop()
  })
  const poolOf = (options: pg.PoolConfig = {}) => {
    const pool = new pg.Pool({ connectionString: database.url, ...options }).on('error', () => {})
    closers.push(() => pool.end())
    return pool
  }
  const pool = poolOf()
  await pool.query(`drop index effectively_once.operation_scope; ${rows(20_000)}`)
  const isValid = async (): Promise<unknown> => (await pool.query(STATE)).rows[0]?.indisvalid
  const openWriter = async () => {
    const client = await pool.connect()
    closers.push(async () => client.release(true))
    await client.query(`begin; ${rows(1)}`)
    return client
  }
  return { url: database.url, pool, poolOf, isValid, openWriter, closers }
}

const doctor = async (pool: pg.Pool) => (await postgres(pool).checks?.())?.find(({ name }) => name === 'indexes')?.run()

test('writers go on while an index is built, and a second process does not wait for the build', async () => {
  const { pool, poolOf, isValid, openWriter } = await large()
  const older = await openWriter()
  const building = migrate(poolOf(), SCOPE)
  await eventually('the build waits for the older transaction', async () => (await isValid()) === false)

  expect((await pool.query(rows(1))).rowCount).toBe(1)
  expect((await migrate(pool)).indexes).toMatchObject([{ lacking: expect.stringContaining('Another process') }])
  await older.query('commit')
  expect((await building).indexes).toEqual([{ name: 'operation_scope', sql: expect.stringContaining('concurrently') }])
  expect(await isValid()).toBe(true)
  expect(await migrate(pool, SCOPE)).not.toHaveProperty('indexes')
})

test('a build that cannot end is reported, doctor warns, and the next migrate rebuilds the invalid index', async () => {
  const { pool, isValid, openWriter } = await large()
  const older = await openWriter()
  const { indexes } = await migrate(pool, { ...SCOPE, waitMs: 200 })
  expect(indexes).toMatchObject([{ lacking: expect.stringContaining('Long transactions') }])
  expect(await isValid()).toBe(false)
  expect(await doctor(pool)).toMatchObject([{ code: 'index-missing' }])

  await older.query('commit')
  await migrate(pool)
  expect(await isValid()).toBe(true)
  expect(await doctor(pool)).toEqual([])
})

test('processes that start at once leave a valid index', async () => {
  const { poolOf, isValid } = await large()
  await Promise.all([1, 2, 3, 4].map(() => migrate(poolOf(), SCOPE)))
  expect(await isValid()).toBe(true)
})

test('a build works on a pool of one, and leaves no setting on it', async () => {
  const { poolOf, isValid } = await large()
  const pool = poolOf({ max: 1, statement_timeout: 77_000 })
  await migrate(pool, SCOPE)
  expect(await isValid()).toBe(true)
  expect((await pool.query('show statement_timeout')).rows).toEqual([{ statement_timeout: '77s' }])
})

test('an optional index is built neither unasked nor by a dry run', async () => {
  const { pool, isValid } = await large()
  await migrate(pool)
  expect((await migrate(pool, { ...SCOPE, dryRun: true })).indexes).toMatchObject([{ name: 'operation_scope' }])
  expect(await isValid()).toBeUndefined()
  await expect(migrate(pool, { index: 'all' as never })).rejects.toThrow('index must be scope')
})

test('a role that does not own the table can still start with migrate', async () => {
  const { poolOf } = await large()
  const reader = poolOf({ options: '-c role=pg_read_all_data' })
  expect((await migrate(reader, SCOPE)).indexes).toMatchObject([{ lacking: expect.stringContaining('as the owner') }])
})

test('postgres.js builds the index of a large table', async () => {
  const { url, isValid, closers } = await large()
  const sql = DRIVERS[4](url, { onnotice: () => {} })
  closers.push(() => sql.end())
  await postgresJs(sql).migrate(SCOPE)
  expect(await isValid()).toBe(true)
})

test('PGlite builds the index of a large table', async () => {
  const pool = migratedPglite()
  onTestFinished(() => pool.end())
  await migrate(pool)
  await pool.query(rows(20_000))
  await migrate(pool, SCOPE)
  expect((await pool.query(STATE)).rows).toEqual([{ indisvalid: true }])
})

describe.skipIf(!canStartPgBouncer)('through PgBouncer', () => {
  test('a build leaves no setting on the connection to the server', async () => {
    const { url, poolOf, isValid, closers } = await large()
    const bouncer = await startPgBouncer(url, { poolSize: 1 })
    closers.push(() => bouncer.stop())
    const pool = poolOf({ connectionString: bouncer.through(url) })
    await migrate(pool, SCOPE)
    expect(await isValid()).toBe(true)
    expect((await pool.query('show lock_timeout')).rows).toEqual([{ lock_timeout: '0' }])
  })
})
