import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { guardedPool, postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../src/index.ts'
import { mongoHarness } from '../../../support/harnesses/mongodb.ts'
import { pgliteHarness, pglitePool } from '../../../support/harnesses/pglite.ts'
import { sharedMongo } from '../../../support/mongodb.ts'
import { codeOf } from '../../../support/released-code.ts'
import { type JobSetup, openJobs } from '../../../support/scenes/jobs.ts'
import { advance, empty } from '../../../support/tables.ts'
import { ACT } from '../cancel/cancel.cases.ts'
import { limitCases } from './limit.cases.ts'

let setup: JobSetup
let pool: pg.Pool

beforeAll(async () => {
  setup = await openJobs()
  pool = new pg.Pool({ connectionString: setup.url, max: 10 })
})
afterAll(async () => {
  await pool.end()
  await setup.close()
})

const onServer = async (store: unknown) => ({
  store,
  advance: (ms: number) => advance(pool, ms),
  close: () => empty(pool),
})

describe('postgres', () => {
  limitCases(() => onServer(postgres(pool)))

  test('a worker of release 0.3.0 obeys a pause', async () => {
    const [{ admin }, release] = [createOnce({ store: postgres(pool) }), await codeOf('21815d9')]
    const old = release.createOnce({ store: release.postgres(pool) })
    const done: string[] = []
    const kind = old.define('invoice', { handler: () => done.push('ran') })
    await admin.pause({ kind: 'invoice' }, ACT)
    await kind.start({ scope: 'shop', key: 'invoice-7', payload: null })
    const worker = old.worker({ kinds: [kind] })
    await worker.start()
    await worker.drain()
    done.push('resume')
    await admin.resume({ kind: 'invoice' }, ACT)
    await worker.drain()
    await old.close()
    expect(done).toEqual(['resume', 'ran'])
  }, 300_000)

  test('a job that was claimed over a second ago reads the pause before a call without an intent', async () => {
    const store = postgres(pool)
    await createOnce({ store }).admin.pause({ kind: 'mail' }, ACT)
    expect(await store.jobs.controls?.isPaused('mail', performance.now() - 1_000)).toBe(true)
  })
})
describe('a guarded pool, serializable and encrypted', () =>
  limitCases(async () => {
    const own = new pg.Pool({ connectionString: setup.url, options: '-c default_transaction_isolation=serializable' })
    return { ...(await onServer(postgres(guardedPool(own)))), close: () => own.end().then(() => empty(pool)) }
  }, true))
describe('PGlite', () => {
  const inProcess = pglitePool({ pipeline: false })
  const harness = pgliteHarness(inProcess)
  beforeAll(async () => await (await harness.open()).close(), 120_000)
  afterAll(() => inProcess.end())
  limitCases(() => harness.open())
})
describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  const harness = mongoHarness(sharedMongo)
  limitCases(() => harness.open())
})
