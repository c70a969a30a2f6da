import pg from 'pg'
import postgresDriver from 'postgres'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { pglite } from '../../../../src/adapters/stores/pglite/index.ts'
import { guardedPool, postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { postgresJs } from '../../../../src/adapters/stores/postgres-js/index.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { openDatabase, sharedMongo, type TestDatabase } from '../../../support/mongodb.ts'
import { codeOf, PREVIOUS } from '../../../support/released-code.ts'
import { type JobSetup, openJobs } from '../../../support/scenes/jobs.ts'
import { databaseForOlderReleases } from '../../../support/upgraded-database.ts'
import { ACT, Shop } from '../cancel/cancel.cases.ts'
import { listed } from '../ending/left.cases.ts'
import { workOn } from '../family/family.cases.ts'
import { event } from '../wait/wait.cases.ts'
import { messageCases, NOTE, takeUntilEnd } from './messages.cases.ts'
import { sharedScopeCases } from './shared-scope.cases.ts'
import { statusCases } from './status.cases.ts'

const shopOn = (store: unknown, isEncrypted = false) => new Shop(store as Store<unknown>, isEncrypted)

function allCases(open: () => Shop): void {
  sharedScopeCases(open)
  statusCases(open)
  messageCases(open)
}

/** Each store stands for a process, so only the database orders their senders. */
function manySendersCase(open: () => Shop): void {
  test('processes that send the same messages at once, in transactions or not, store each once and in order', async () => {
    const shop = open()
    const kind = shop.define(takeUntilEnd())
    await kind.start(shop.job)
    const notes = Array.from({ length: 12 }, (_, at) => `note ${at}`)
    const sendAll = async (inTransaction: boolean) => {
      const { once } = open()
      const own = once.define(kind.name, { handler() {} })
      for (const id of notes) {
        const send = () => own.send(shop.name, NOTE, id, { id })
        await (inTransaction ? once.transaction(event(), send) : send())
      }
    }
    await Promise.all([false, false, true, true].map(sendAll))
    await kind.send(shop.name, NOTE, 'end')
    expect((await kind.run(shop.job)).value).toEqual(notes)
  })
}

async function converse(shop: Shop): Promise<void> {
  const kind = shop.define(takeUntilEnd())
  await kind.start(shop.job)
  await kind.send(shop.name, NOTE, 'a', { id: 1 })
  await workOn(shop, kind)
  expect(await kind.status(shop.name)).toMatchObject({ why: { cause: 'signal', name: NOTE } })
  await shop.once.transaction(event(), () =>
    Promise.all([kind.send(shop.name, NOTE, 'a', { id: 1 }), kind.send(shop.name, NOTE, 'end')]),
  )
  expect(await kind.status(shop.name)).toMatchObject({ why: { cause: 'worker' } })
  await workOn(shop, kind)
  expect(await kind.status(shop.name)).toMatchObject({ value: ['a'] })
}

describe.for([false, true])('postgres (guarded and encrypted: %s)', (isGuarded) => {
  let setup: JobSetup
  let pool: pg.Pool
  beforeAll(async () => {
    setup = await openJobs()
    pool = new pg.Pool({ connectionString: setup.url, max: 10 })
  })
  afterAll(() => pool.end().then(() => setup.close()))
  const open = () => shopOn(postgres(isGuarded ? guardedPool(pool) : pool), isGuarded)
  allCases(open)
  manySendersCase(open)

  if (isGuarded) {
    test('the id and the value of a message are stored encrypted', async () => {
      const shop = open()
      const kind = shop.define(takeUntilEnd())
      await kind.start(shop.job)
      await kind.send(shop.name, NOTE, 'secret-value', { id: 'secret-id' })
      const { rows } = await pool.query("select result from effectively_once.step where name like 'note::%'")
      expect(rows.filter(({ result }) => result !== null && !String(result).startsWith('encrypted:'))).toEqual([])
    })
  } else {
    test('postgres.js takes messages, and reads the status', async () => {
      const sql = postgresDriver(setup.url, { max: 4 })
      onTestFinished(() => sql.end())
      await converse(shopOn(postgresJs(sql)))
    })
  }
})

describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  let database: TestDatabase
  const open = () => shopOn(mongodb(database.db, { answerTimeoutMs: 60_000 }))
  beforeAll(async () => {
    database = await openDatabase(sharedMongo)
    await open().once.migrate()
  })
  afterAll(() => database.close())
  allCases(open)
  manySendersCase(open)
})

test('PGlite takes messages, and reads the status', async () => {
  const pool = pglite()
  onTestFinished(() => pool.end())
  const shop = shopOn(postgres(pool))
  await shop.once.migrate()
  await converse(shop)
})

test('during a deploy, the last release can send the awaited message by hand, and its cancel lists an unread one', async () => {
  const database = await databaseForOlderReleases()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  const release = await codeOf(PREVIOUS)
  const { admin } = release.createOnce({ store: release.postgres(pool), quiet: true }) as Shop['once']
  const shop = shopOn(postgres(pool))
  const kind = shop.define(takeUntilEnd(shop, { mayStay: true }))
  await kind.start(shop.job)
  await workOn(shop, kind)
  expect(await admin.signal(shop.name, 'note::message-1', 'a', ACT)).toBe('delivered')
  await workOn(shop, kind)
  await kind.send(shop.name, 'other', 'b')
  await admin.cancel(shop.name, ACT)
  await workOn(shop, kind)
  expect([shop.done, await listed(shop)]).toEqual([['a'], ['other::message-1#signal signal']])
})
