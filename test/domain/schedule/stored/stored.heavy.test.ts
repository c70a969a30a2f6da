import pg from 'pg'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { guardedPool, postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { postgresJs } from '../../../../src/adapters/stores/postgres-js/index.ts'
import { Sampler } from '../../../../src/admin/gauges/sampler.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { engineOf } from '../../../../src/domain/operation/engine.ts'
import { createOnce } from '../../../../src/index.ts'
import { passTick } from '../../../../tools/testing/pass-time.ts'
import { BECOME_COPY, createDatabase, migratedDatabase } from '../../../support/database.ts'
import { migratedPglite } from '../../../support/migrated-pglite.ts'
import { openDatabase, sharedMongo } from '../../../support/mongodb.ts'
import { DRIVERS } from '../../../support/postgres-js.ts'
import { codeOf, PREVIOUS } from '../../../support/released-code.ts'
import { onPostgres } from '../../../support/scenes/list.ts'
import { firstInCi } from '../../../support/sized.ts'
import { databaseForOlderReleases } from '../../../support/upgraded-database.ts'
import { ACT, Shop } from '../../job/cancel/cancel.cases.ts'
import { workOn } from '../../job/family/family.cases.ts'
import { rewind } from './rewind.ts'
import { ACME, hourly, storedCases } from './stored.cases.ts'

type Opened = readonly [store: unknown, close: () => Promise<unknown>]

const BY = ['--actor', 'ann', '--reason', 'gone']

async function onServer(open: (url: string) => Opened): Promise<Opened> {
  const database = await migratedDatabase()
  const [store, close] = open(database.url)
  return [store, () => close().then(() => database.drop())]
}

const onPool = (pool: pg.Pool, wrap = (one: pg.Pool) => one): Opened => [postgres(wrap(pool)), () => pool.end()]

const STORES: Readonly<Record<string, () => Promise<Opened>>> = {
  postgres: () => onServer((connectionString) => onPool(new pg.Pool({ connectionString }))),
  'a guarded and encrypted pool': () =>
    onServer((connectionString) => onPool(new pg.Pool({ connectionString }), guardedPool)),
  async MongoDB() {
    const database = await openDatabase(sharedMongo)
    const store = mongodb(database.db, { answerTimeoutMs: 60_000 })
    await store.migrate()
    return [store, () => database.close()]
  },
  'postgres.js': () =>
    onServer((url) => {
      const sql = DRIVERS[3](url)
      return [postgresJs(sql), () => sql.end()]
    }),
  PGlite: async () => onPool(migratedPglite()),
}

describe.for(firstInCi(3, Object.entries(STORES)).filter(([name]) => name !== 'MongoDB' || sharedMongo))(
  '%s',
  ([name, open]) => {
    let opened: Opened
    beforeAll(async () => {
      opened = await open()
    })
    afterAll(() => opened[1]())
    storedCases(() => new Shop(opened[0] as Store<unknown>, name.includes('encrypted')))
  },
)

/** Adds copies of the schedule `a`, with other keys. */
const COPIES = `insert into effectively_once.schedule
  select md5(n::text)::uuid, token, due_at, is_listed, kind, scope, 'copy-' || n, position, payload
  from effectively_once.schedule, generate_series($1::int, $2::int) n where key = 'a'`

async function scene(context: Parameters<typeof onPostgres>[0]) {
  const [opened, times] = [await onPostgres(context), hourly()]
  const done: string[] = []
  const kind = opened.once.define('report', { handler: (op) => void done.push(op.key) })
  await kind.schedule('a', { cron: times.cron, payload: ACME })
  return { ...opened, ...times, kind, done }
}

test('100,000 schedules cost an idle worker the statements of ten, and hardly more pages', async (context) => {
  const { pool, once, kind } = await scene(context)
  const sent: string[] = []
  const watched = new pg.Pool({ connectionString: pool.options.connectionString })
  watched.on('connect', (client) => {
    const { stream } = Reflect.get(client, 'connection') as { stream: { write(...given: unknown[]): boolean } }
    const write = stream.write.bind(stream)
    stream.write = (bytes: Buffer, ...rest: unknown[]) => {
      sent.push(...(String(bytes).match(/\/\* effectively-once:schedule\.[^\0]*/g) ?? []))
      return write(bytes, ...rest)
    }
  })
  onTestFinished(() => watched.end())
  const costOfIdleWorker = async () => {
    await workOn({ once: createOnce({ store: postgres(watched), quiet: true }) as typeof once }, kind)
    // One look at the start, and one for the drain.
    expect(sent.length).toBeLessThanOrEqual(2)
    const statements = new Set(sent.splice(0))
    const explained = await pool.query(`explain (analyze, buffers, format json) ${[...statements].join()}`)
    const { Plan: plan } = explained.rows[0]['QUERY PLAN'][0]
    return { statements, pages: plan['Shared Hit Blocks'] + plan['Shared Read Blocks'] }
  }
  await pool.query(COPIES, [2, 10])
  const few = await costOfIdleWorker()
  await pool.query(COPIES, [11, 100_000])
  const many = await costOfIdleWorker()
  await pool.query('analyze effectively_once.schedule')
  const analyzed = await costOfIdleWorker()
  expect([...few.statements]).toEqual([expect.stringContaining('schedule.first_due')])
  expect([many.statements, analyzed.statements]).toEqual([few.statements, few.statements])
  // Two descents of an index, which has grown by up to two levels.
  expect(Math.max(many.pages, analyzed.pages)).toBeLessThanOrEqual(few.pages + 4)
})

test('the ticks of one moment share their transactions', async (context) => {
  const { pool, once, kind, before } = await scene(context)
  await pool.query(COPIES, [2, 500])
  await rewind(once, kind.name, before(1))
  await once.admin.pause({ kind: kind.name }, { ...ACT, onNotice() {} })
  await workOn({ once }, kind)
  const counts = `select count(*)::int as jobs, count(distinct xmin::text)::int as commits from effectively_once.operation where kind = 'report'`
  expect((await pool.query(counts)).rows).toEqual([{ jobs: 500, commits: 2 }])
})

test('a damaged schedule, one whose job the database refuses, and one in an open transaction hold up no other', async (context) => {
  const { pool, once, kind, before, done, cron, ticks } = await scene(context)
  await pool.query(COPIES, [2, 5])
  await kind.schedule('held', { cron, payload: ACME })
  await rewind(once, kind.name, before(1))
  await pool.query(`update effectively_once.schedule set position = '{' where key = 'copy-2';
    update effectively_once.schedule set payload = '{' where key = 'copy-3';
    alter table effectively_once.operation add check (payload not like '%copy-4%')`)
  await once.transaction({ scope: 'shop', key: 'settings', payload: null }, async () => {
    await kind.schedule('held', { cron, payload: null })
    await workOn({ once }, kind)
    expect(done.sort()).toEqual([`a@${ticks(1)[0]}`, `copy-5@${ticks(1)[0]}`])
  })
  await workOn({ once }, kind)
  expect(done).toContain(`held@${ticks(1)[0]}`)
  const failed = (await once.admin.schedules()).schedules.filter(({ failure }) => failure)
  expect(failed.map(({ key }) => key).sort()).toEqual(['copy-2', 'copy-3', 'copy-4'])
})

test('the command and a gauge show the schedules of a kind that no process runs, until they are removed', async (context) => {
  const { once, kind, before, cli, cron } = await scene(context)
  await rewind(once, kind.name, before(1))
  const late = async () =>
    (await new Sampler(engineOf('test', once), 0).sample()).find(({ gauge }) => gauge === 'schedule_late_seconds')
  expect((await cli('list')).out).toMatch(/^schedule-late +report .*schedules --kind NAME/ms)
  expect((await late())?.value).toBeGreaterThan(1_700)
  const { out } = await cli('schedules', '--kind', 'report')
  expect(out).toContain(`${cron} UTC`)
  const id = String(/^[\da-f-]{36}/m.exec(out))
  expect(await cli('show', id)).toEqual({ code: 0, out })
  expect(await cli('unschedule', ...BY)).toMatchObject({ code: 2 })
  expect(await cli('unschedule', id, ...BY)).toEqual({ code: 0, out: 'removed 1' })
  expect(await once.admin.audit({ subject: id })).toMatchObject([{ act: 'schedule.remove', actor: 'ann' }])
  expect(await cli('unschedule', '--kind', 'report', ...BY)).toMatchObject({ code: 1 })
  expect([(await cli('list')).out.includes('schedule-late'), await late()]).toEqual([false, undefined])
})

test('in a copy of the database a schedule waits, and reset-copy deletes it', async (context) => {
  const { pool, store, once, kind, before } = await scene(context)
  await rewind(once, kind.name, before(1))
  await pool.query(BECOME_COPY)
  await expect((await store.schedules?.())?.due('report', 1)).rejects.toMatchObject({ code: 'WRONG_ENVIRONMENT' })
  expect(await once.admin.resetCopy({ ...ACT, environment: 'staging' })).toMatchObject({
    answer: 'reset',
    schedules: 1,
  })
  expect(await kind.schedules()).toEqual({ schedules: [] })
})

test('a transaction that cannot write at the moment stores the schedule before its commit', async (context) => {
  const { once, kind, cron } = await scene(context)
  await once.transaction({ scope: 'shop', key: 'settings', payload: null }, async ({ tx }) => {
    await (tx as pg.PoolClient).query('savepoint reading; set transaction read only')
    expect([await kind.schedule('b', { cron, payload: null }), await kind.unschedule('a')]).toEqual([
      'created',
      'removed',
    ])
    await (tx as pg.PoolClient).query('rollback to reading')
  })
  expect((await kind.schedules()).schedules).toMatchObject([{ key: 'b' }])
})

test('during a deploy, a worker of the last release leaves a schedule alone, and runs the jobs of its ticks', async () => {
  const database = await databaseForOlderReleases()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  const release = await codeOf(PREVIOUS)
  const old = release.createOnce({ store: release.postgres(pool), quiet: true }) as Shop['once']
  const [shop, { cron, before, ticks }] = [new Shop(postgres(pool) as Store<unknown>), hourly()]
  const options = { handler: (op: { key: string }) => shop.apply(op.key) }
  const [kind, oldKind] = [shop.once.define('report', options), old.define('report', options)]
  await kind.schedule('a', { cron, payload: ACME })
  await rewind(shop.once, kind.name, before(1))
  await workOn({ once: old }, oldKind)
  expect([shop.done, (await old.admin.standstills()).standstills]).toEqual([[], []])
  await passTick(shop.once, kind, 'a')
  await workOn({ once: old }, oldKind)
  expect(shop.done).toEqual([`a@${ticks(1)[0]}`])
})

test('the migration gives existing roles their rights on schedules, and a reader neither keys nor payloads', async () => {
  const database = await createDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  const release = await codeOf(PREVIOUS)
  await release.createOnce({ store: release.postgres(pool), quiet: true }).migrate()
  // Two roles that every server has stand for those of an application.
  await pool.query(`grant select, insert, update, delete on effectively_once.operation to pg_checkpoint;
    grant select (id, due_at) on effectively_once.operation to pg_signal_backend`)
  await createOnce({ store: postgres(pool), quiet: true }).migrate()
  const { rows } =
    await pool.query(`select has_table_privilege('pg_checkpoint', 'effectively_once.schedule', 'delete') as writes,
    array(select attname::text from pg_attribute where attrelid = 'effectively_once.schedule'::regclass and attnum > 0
      and has_column_privilege('pg_signal_backend', attrelid, attnum, 'select') order by 1) as reads`)
  expect(rows).toEqual([{ writes: true, reads: ['due_at', 'is_listed', 'kind', 'position'] }])
})
