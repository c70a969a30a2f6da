import pg from 'pg'
import postgresDriver from 'postgres'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { JOBS } from '../../../../src/adapters/stores/mongodb/job/documents.ts'
import { guardedPool, postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { postgresJs } from '../../../../src/adapters/stores/postgres-js/index.ts'
import { openDatabase, sharedMongo, type TestDatabase } from '../../../support/mongodb.ts'
import { codeOf, PREVIOUS } from '../../../support/released-code.ts'
import { type JobSetup, openJobs } from '../../../support/scenes/jobs.ts'
import { databaseForOlderReleases } from '../../../support/upgraded-database.ts'
import { workOn } from '../family/family.cases.ts'
import { debounceCases } from './debounce.cases.ts'
import { headStartCases } from './head-start.cases.ts'
import { addBacklog, type Mail, mailerOf, StoreShop } from './mailer.ts'
import { tenantCases } from './tenant.cases.ts'

function allCases(open: () => StoreShop): void {
  headStartCases(open)
  debounceCases(open)
  tenantCases(open)
}

describe('postgres, guarded and encrypted', () => {
  let setup: JobSetup
  let pool: pg.Pool
  beforeAll(async () => {
    setup = await openJobs()
    pool = new pg.Pool({ connectionString: setup.url, max: 10 })
  })
  afterAll(() => pool.end().then(() => setup.close()))
  allCases(() => new StoreShop(postgres(guardedPool(pool)), true))

  test('a job with a head start stops the prefetching of younger jobs, and is no older for lists and alerts', async () => {
    const store = postgres(pool)
    const mails = mailerOf(new StoreShop(store))
    await addBacklog(mails)
    await mails.add({ id: 'urgent' }, { headStartMs: { days: 1 } })
    const overdue = (await store.jobs.overdue()).find(({ kind }) => kind === mails.name)
    expect(overdue?.overdueMs).toBeLessThan(3_600_000)
    const claim = (limit: number) =>
      pool.query(
        `select (r_job).payload from effectively_once.job_claim($1, '{1}', '{60000}', '{10}', '{true}', $2, 5, 9999, false,
          now() - interval '1 minute', 'infinity') where (r_job).id is not null`,
        [[mails.name], limit],
      )
    expect((await claim(0)).rows).toEqual([])
    const { rows } = await claim(1)
    expect([rows.length, rows[0].payload]).toEqual([6, expect.stringContaining('urgent')])
  })

  test('a claim reads few rows to find a job that has begun behind the backlog of a slow rate', async () => {
    const shop = new StoreShop(postgres(pool))
    const mails = mailerOf(shop, { limit: { perScope: { perDay: 1 } } })
    await addBacklog(mails, {}, 600)
    await workOn(shop, mails)
    await mails.add({ id: 'begun' })
    await pool.query(`update effectively_once.operation set fence = 1 where kind = $1 and payload like '%begun%'`, [
      mails.name,
    ])
    const client = await pool.connect()
    onTestFinished(() => client.release(true))
    const fetched = `select pg_stat_get_xact_tuples_fetched(indexrelid) as count from pg_index
      where indrelid = 'effectively_once.operation'::regclass`
    const rowsRead = async () => (await client.query(fetched)).rows.reduce((sum, { count }) => sum + Number(count), 0)
    await client.query('begin')
    const before = await rowsRead()
    const { rows } = await client.query(
      `select (r_job).payload from effectively_once.job_claim($1, '{1}', '{60000}', '{10}', '{false}', 1, 0, 0, false,
        '-infinity', 'infinity', null, '{1}', $1, '{0,86400060}', '{null}', '{5}') where (r_job).id is not null`,
      [[mails.name]],
    )
    expect(rows).toEqual([{ payload: expect.stringContaining('begun') }])
    expect((await rowsRead()) - before).toBeLessThan(300)
  })
})

describe('postgres.js', () => {
  let sql: postgresDriver.Sql
  beforeAll(async () => {
    const setup = await openJobs()
    sql = postgresDriver(setup.url, { max: 10 })
    return () => sql.end().then(() => setup.close())
  })
  allCases(() => new StoreShop(postgresJs(sql)))
})

describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  let database: TestDatabase
  const open = () => new StoreShop(mongodb(database.db, { answerTimeoutMs: 60_000 }))
  beforeAll(async () => {
    database = await openDatabase(sharedMongo)
    await open().once.migrate()
  })
  afterAll(() => database.close())
  allCases(open)

  test.for([undefined, 1])('a claim reads few of many jobs with a head start (perScope: %s)', async (perScope) => {
    const shop = open()
    const mails = mailerOf(shop, { scope: () => 'acme', limit: perScope && { perScope } })
    await mails.startMany(
      Array.from({ length: 600 }, (_, n) => ({ ...mails.job({ id: `mail-${n}` }), headStartMs: (n % 3) * 60_000 })),
    )
    if (perScope !== undefined) await mails.setLimit('acme', { perDay: 1 })
    const limit = { name: mails.name, everyMs: 0, concurrency: undefined, perScope: 5, versions: [1, -1] }
    const kinds = limit.versions.map((version) => ({
      kind: mails.name,
      version,
      leaseMs: 600_000,
      claimsMax: 10,
      limit: perScope === undefined ? undefined : limit,
    }))
    const since = new Date()
    await database.db.command({ profile: 2 })
    for (let claims = 0; claims < 3; claims++) await shop.store.jobs.claimDue(kinds, 1)
    await database.db.command({ profile: 0 })
    const filter = { ts: { $gte: since }, 'command.hint': { $in: ['headStart', 'line', 'begun'] } }
    const reads = await database.db.collection('system.profile').find(filter).toArray()
    expect(Math.max(...reads.map(({ keysExamined }) => keysExamined))).toSatisfy(
      (keys: number) => keys > 0 && keys < 100,
    )
  })

  test('a claim reads few of many jobs that have begun', async () => {
    const shop = open()
    const mails = mailerOf(shop, { limit: { perScope: { perDay: 1 } } })
    await addBacklog(mails, {}, 300)
    await workOn(shop, mails)
    await mails.startMany(Array.from({ length: 300 }, (_, n) => mails.job({ id: `begun-${n}` })))
    const begun = { 'job.kind': mails.name, 'job.payload': /begun/ }
    await database.db.collection(JOBS.name).updateMany(begun, { $set: { 'job.fence': 1 } })
    const limit = {
      name: mails.name,
      everyMs: 0,
      scopeEveryMs: 86_400_060,
      concurrency: undefined,
      perScope: 5,
      versions: [1, -1],
    }
    const kinds = limit.versions.map((version) => ({
      kind: mails.name,
      version,
      leaseMs: 600_000,
      claimsMax: 10,
      limit,
    }))
    const since = new Date()
    await database.db.command({ profile: 2 })
    const { claimed } = await shop.store.jobs.claimDue(kinds, 1)
    await database.db.command({ profile: 0 })
    expect(claimed).toMatchObject([{ fence: 2n }])
    const filter = { ts: { $gte: since }, 'command.hint': 'begun' }
    const reads = await database.db.collection('system.profile').find(filter).toArray()
    expect(Math.max(...reads.map(({ keysExamined }) => keysExamined))).toSatisfy(
      (keys: number) => keys > 0 && keys < 100,
    )
  })
})

test('during a deploy, a process of the last release adds jobs in turns, and its worker keeps the new order and the rate of a tenant', async () => {
  const database = await databaseForOlderReleases()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  const release = await codeOf(PREVIOUS)
  const shop = new StoreShop(postgres(pool))
  const once = release.createOnce({ store: release.postgres(pool), quiet: true }) as StoreShop['once']
  const old = Object.assign(Object.create(shop) as StoreShop, { once })
  const options = { scope: ({ tenant = 'acme' }: Mail) => tenant, limit: { perScope: 1 } }
  const [mails, oldMails] = [mailerOf(shop, options), mailerOf(old, options)]
  await once.transaction(shop.job, () => addBacklog(oldMails, {}, 3))
  await mails.add({ id: 'urgent' }, { headStartMs: { hours: 1 } })
  await workOn(old, oldMails)
  expect(shop.done.splice(0)).toEqual(['urgent', 'old', 'old', 'old'])
  await mails.setLimit('bolt', { perDay: 1 })
  await addBacklog(oldMails, { tenant: 'bolt' }, 3)
  await workOn(old, oldMails)
  expect(shop.done).toEqual(['old'])
})
