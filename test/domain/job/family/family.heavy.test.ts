import pg from 'pg'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { guardedPool, postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { migrate } from '../../../../src/adapters/stores/postgres/schema/migrate.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import type { LiveOp } from '../../../../src/index.ts'
import { pglitePool } from '../../../support/harnesses/pglite.ts'
import { openDatabase, sharedMongo, type TestDatabase } from '../../../support/mongodb.ts'
import { type Commit, codeOf, PREVIOUS } from '../../../support/released-code.ts'
import { type JobSetup, openJobs } from '../../../support/scenes/jobs.ts'
import { databaseForOlderReleases, upgradedMongo } from '../../../support/upgraded-database.ts'
import { workAll } from '../../payment/refund-shop.ts'
import { ACT, CANCELLED, Shop } from '../cancel/cancel.cases.ts'
import { listed } from '../ending/left.cases.ts'
import { DAY_MS } from '../wait/wait.cases.ts'
import { familyCases, later, partOf, workOn } from './family.cases.ts'

type Stores = { readonly postgres: typeof postgres; readonly mongodb: typeof mongodb }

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

const shopOn = (store: unknown, isEncrypted = false) => new Shop(store as Store<unknown>, isEncrypted)

/** `open` makes a database, and returns the function that gives the store of a release on it. */
function besideOldRelease(open: () => Promise<(release: Stores) => unknown>): void {
  /** The same kinds in a process of a release, and in one of today. */
  async function both(commit: Commit) {
    const release = await codeOf<Pick<Stores, 'mongodb'>>(commit, ['mongodb'])
    const storeOf = await open()
    const shop = shopOn(storeOf({ postgres, mongodb }))
    shop.name.scope = shop.job.scope = `shop-${shop.name.key}`
    const once = release.createOnce({ store: storeOf(release) as Store<unknown>, quiet: true })
    const define = (on: Shop['once']) => {
      const part = partOf(Object.create(shop, { once: { value: on } }) as Shop, 'part', async (op, payload) => {
        if (payload === 'sleeps') await op.sleep('nap', DAY_MS)
        return shop.apply(payload)
      })
      const handler = async (op: LiveOp<unknown>) => {
        await op.startChildren('parts', part, ['a', 'sleeps'], {
          undo: (_, paid) => shop.apply(`undo of ${String(paid)}`),
        })
        await op.sleep('nap', 2 * DAY_MS)
      }
      return { once: on, part, parent: on.define(`order-${shop.name.key}`, { handler }) }
    }
    return { shop, old: define(once), today: define(shop.once) }
  }

  test.for([
    ['old', 'today', 'ef7a131'],
    ['today', 'old', PREVIOUS],
  ] as const)('children of the %s code are undone once by the %s code (%s)', async ([starts, ends, commit]) => {
    const { shop, ...code } = await both(commit)
    const [starter, ender] = [code[starts], code[ends]]
    await starter.parent.start(shop.job)
    await workOn(starter, starter.parent, starter.part)
    await ender.parent.cancel(shop.name)
    await workOn(ender, ender.parent, ender.part)
    await later(shop)
    expect([shop.done, await listed(shop)]).toEqual([['a', 'undo of a'], []])
    expect(await code.today.part.outcomes(['sleeps'])).toEqual([CANCELLED])
  })

  test('erase lists the jobs that 0.5.0 has started, while their starter is stored', async () => {
    const { shop, old } = await both('ef7a131')
    await old.parent.start(shop.job)
    await workOn(old, old.parent, old.part)
    await workAll(shop)
    await later(shop, 2 * DAY_MS)
    const { left } = await shop.once.admin.erase({ scope: shop.name.scope }, ACT)
    expect(left.map(({ reason }) => reason)).toEqual(['caused', 'caused'])
  })
}

describe('postgres', () => {
  familyCases(() => shopOn(postgres(pool)))
  besideOldRelease(async () => {
    const database = await databaseForOlderReleases()
    const own = new pg.Pool({ connectionString: database.url })
    onTestFinished(() => own.end().then(() => database.drop()))
    return (release) => release.postgres(own)
  })
})
describe('a guarded pool, encrypted', () => {
  let own: JobSetup
  let guarded: pg.Pool
  beforeAll(async () => {
    own = await openJobs()
    guarded = new pg.Pool({ connectionString: own.url, max: 10 })
  })
  afterAll(() => guarded.end().then(() => own.close()))
  familyCases(() => shopOn(postgres(guardedPool(guarded)), true))
})
describe('PGlite', () => {
  const inProcess = pglitePool({ pipeline: false })
  beforeAll(async () => void (await migrate(inProcess)), 120_000)
  afterAll(() => inProcess.end())
  familyCases(() => shopOn(postgres(inProcess)))
})
describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  let database: TestDatabase
  const open = () => shopOn(mongodb(database.db, { answerTimeoutMs: 60_000 }))
  beforeAll(async () => {
    database = await openDatabase(sharedMongo)
    await open().once.migrate()
  })
  afterAll(() => database.close())
  familyCases(open)
  besideOldRelease(async () => {
    const { db } = await upgradedMongo(sharedMongo)
    return (release) => release.mongodb(db, { answerTimeoutMs: 60_000 })
  })
})
