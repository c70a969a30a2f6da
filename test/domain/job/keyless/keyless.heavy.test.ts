import pg from 'pg'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { guardedPool, postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { openDatabase, sharedMongo, type TestDatabase } from '../../../support/mongodb.ts'
import { codeOf, PREVIOUS } from '../../../support/released-code.ts'
import { type JobSetup, openJobs } from '../../../support/scenes/jobs.ts'
import { databaseForOlderReleases } from '../../../support/upgraded-database.ts'
import { Shop } from '../cancel/cancel.cases.ts'
import { workOn } from '../family/family.cases.ts'
import { keylessCases } from './keyless.cases.ts'

const shopOn = (store: unknown, isEncrypted = false) => new Shop(store as Store<unknown>, isEncrypted)

describe.for([false, true])('postgres (guarded and encrypted: %s)', (isGuarded) => {
  let setup: JobSetup
  let pool: pg.Pool
  beforeAll(async () => {
    setup = await openJobs()
    pool = new pg.Pool({ connectionString: setup.url, max: 10 })
  })
  afterAll(() => pool.end().then(() => setup.close()))
  keylessCases(() => shopOn(postgres(isGuarded ? guardedPool(pool) : pool), isGuarded))
})

describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  let database: TestDatabase
  const open = () => shopOn(mongodb(database.db, { answerTimeoutMs: 60_000 }))
  beforeAll(async () => {
    database = await openDatabase(sharedMongo)
    await open().once.migrate()
  })
  afterAll(() => database.close())
  keylessCases(open)
})

test('during a deploy, a worker of the last release runs a job with a fresh key', async () => {
  const database = await databaseForOlderReleases()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  const release = await codeOf(PREVIOUS)
  const old = release.createOnce({ store: release.postgres(pool), quiet: true })
  const options = { handler: (_op: unknown, payload: object) => payload }
  const mails = shopOn(postgres(pool)).once.define('mail', options)
  const job = mails.job({ to: 'ann', coupon: undefined })
  await mails.start(job)
  await workOn({ once: old }, old.define('mail', options))
  expect(await mails.outcomes([job.key])).toEqual([{ state: 'succeeded', value: { to: 'ann' } }])
})
