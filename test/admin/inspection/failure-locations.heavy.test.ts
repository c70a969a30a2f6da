import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { type Database, migratedDatabase } from '../../support/database.ts'
import { columnsWith } from '../../support/dump.ts'
import { eventually } from '../../support/eventually.ts'
import { migratedPglite } from '../../support/migrated-pglite.ts'
import { openDatabase, STRICT, sharedMongo, type TestDatabase } from '../../support/mongodb.ts'
import { onPostgres } from '../../support/scenes/list.ts'
import { ACT, ENCRYPTION, Failing, failingCases, HERE, MARKER, mailBug, taxBug } from './failure-locations.cases.ts'

function allCases(store: () => unknown, encryption?: typeof ENCRYPTION): void {
  failingCases(store, encryption)

  test('the details of a waiting message are revealed with an audit entry', async () => {
    const shop = new Failing(store(), { encryption, errorDetails: true })
    const id = await shop.message(taxBug, 2)
    expect(await shop.listed(id, id)).not.toContain(MARKER)
    expect((await shop.once.admin.message({ id }, ACT))[0]?.errorDetails).toContain(MARKER)
    const entries = await shop.once.admin.audit()
    expect(entries).toContainEqual(expect.objectContaining({ act: 'message.read', subject: id }))
  })
}

describe('PostgreSQL, encrypted, on a guarded pool', () => {
  let database: Database
  let pool: pg.Pool
  beforeAll(async () => {
    database = await migratedDatabase()
    pool = guardedPool(new pg.Pool({ connectionString: database.url }))
  })
  afterAll(() => pool.end().then(() => database.drop()))
  allCases(() => postgres(pool), ENCRYPTION)

  test('T7: no column has the message, and a write of onError is not rolled back', async () => {
    await pool.query('create table seen ()')
    const onError = () => pool.query('insert into seen default values')
    const shop = new Failing(postgres(pool), { encryption: ENCRYPTION, errorDetails: true, onError })
    await shop.jobs([(op) => op.transaction('tax', taxBug)])
    await shop.message(taxBug)
    await eventually('both are written', async () => (await pool.query('select from seen')).rowCount === 2)
    expect(await columnsWith(pool, MARKER)).toEqual([])
  })
})

describe('PGlite', () => {
  let pool: pg.Pool
  beforeAll(async () => {
    pool = migratedPglite()
    // Its start must not count towards the store's time limits.
    await pool.query('select')
  })
  afterAll(() => pool.end())
  allCases(() => postgres(pool))
})

describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  let database: TestDatabase
  beforeAll(async () => {
    database = await openDatabase(sharedMongo, STRICT)
    await mongodb(database.db).migrate()
  })
  afterAll(() => database.close())
  allCases(() => mongodb(database.db, { answerTimeoutMs: 60_000 }), ENCRYPTION)
})

test('the command shows places, reveals details and redrives one place', async (context) => {
  const { store, cli, pool } = await onPostgres(context)
  const shop = new Failing(store, { errorDetails: true })
  const [id = '', other] = await shop.jobs([taxBug, mailBug])
  const messageId = await shop.message(taxBug)
  expect((await columnsWith(pool, MARKER)).sort()).toEqual(['inbox_quarantine.last_error', 'job_event.detail'])
  for (const words of [['list'], ['list', '--state', 'parked'], ['show', id], ['show', messageId]]) {
    const { out } = await cli(...words)
    expect(out).toMatch(HERE)
    expect(out).not.toContain(MARKER)
  }
  for (const one of [id, messageId]) expect((await cli('show', one, '--data')).out).toMatch(/^error +Error: no tax/im)
  const by = ['--actor', 'ann', '--reason', 'fixed']
  expect((await cli('redrive', '--all', '--dry-run', ...by)).out).toMatch(/PLACE +COUNT\n.*:\d+ +1\n.*:\d+ +1\n/)
  await cli('redrive', '--error', HERE.exec((await cli('show', id)).out)?.[0] ?? '', ...by)
  expect(await shop.once.admin.unfinished()).toMatchObject([{ id: other }])
})
