/** Releases on MongoDB: the databases that their builds wrote, with their indexes, and a real worker of the last one. */
import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { HEARTBEATS, readSilent } from '../../src/adapters/stores/mongodb/connection/heartbeat/documents.ts'
import { mongodb } from '../../src/adapters/stores/mongodb/index.ts'
import { createOnce } from '../../src/index.ts'
import { loadMongo } from '../support/frozen/mongodb.ts'
import { advance, openDatabase, sharedMongo, type TestDatabase } from '../support/mongodb.ts'
import { sized } from '../support/sized.ts'
import { databaseCases, ownEncryptionCase } from './database.cases.ts'
import { piecesCase } from './messages.cases.ts'
import { ACT, AGE_MS, drained, keys, type Loaded, operation, shopOn } from './shop.ts'
import { takeOverCases } from './take-over.cases.ts'

/** CI loads the newest database. The release run has the older ones, and the worker. */
const isRelease = sized(false, false, true)
const NEWEST = [{ commit: 'd743236', minor: 7 }]
const OLDER = [
  { commit: '21815d9', minor: 3 },
  { commit: '8f26f7a', minor: 4 },
  { commit: 'ef7a131', minor: 5 },
  { commit: '3ea1344', minor: 6 },
  { commit: 'fb2a5c3', minor: 6 },
]
const DATABASES = isRelease ? OLDER : NEWEST
const PARENT_START = 'job.family.parentStartMs'

describe.skipIf(sharedMongo === undefined).each(DATABASES)('the database of $commit', ({ commit, minor }) => {
  let database: TestDatabase
  let loaded: Loaded
  let heartbeats: Awaited<ReturnType<typeof readSilent>>
  let waitLists: number
  const countWaitLists = () =>
    database.db.collection<{ _id: string }>('effectively_once.operation').countDocuments({ _id: /^waits:/ })
  beforeAll(async () => {
    database = await openDatabase(sharedMongo)
    const { db } = database
    const writtenAt = await loadMongo(db, readFileSync(`test/released/${commit}/data/mongodb.jsonl`, 'utf8'))
    const advancedMs = writtenAt.getTime() + AGE_MS - Date.now()
    await advance(db, advancedMs)
    // This time is a number, which `advance` does not find. A parent that began after it would count as another run.
    await db
      .collection('effectively_once.operation')
      .updateMany({ [PARENT_START]: { $type: 'number' } }, { $inc: { [PARENT_START]: -advancedMs } })
    // `advance` leaves heartbeats alone. They get half of the age, because the raised limit lasts only twelve minutes.
    const laterMs = Date.now() - writtenAt.getTime() - AGE_MS / 2
    for (const time of ['at', 'until']) {
      await db
        .collection(HEARTBEATS)
        .updateMany({ [time]: { $exists: true } }, [{ $set: { [time]: { $add: [`$${time}`, laterMs] } } }])
    }
    // Today's code may remove heartbeats and wait lists as soon as it runs.
    heartbeats = await readSilent(db as never)
    waitLists = await countWaitLists()
    loaded = shopOn(() => mongodb(db, { answerTimeoutMs: 60_000 }), writtenAt)
    await loaded.once.migrate()
    await loaded.once.check()
    // As after any restore, the relay would take the database for a copy.
    await loaded.once.admin.adopt(ACT)
  })
  afterAll(async () => {
    await loaded.stop()
    await database.close()
  })

  databaseCases(minor, () => loaded)
  piecesCase(() => loaded, 9_000_000)

  if (minor >= 4) {
    ownEncryptionCase(() => loaded)

    test('the heartbeats of three killed clients and their raised limit are read', () => {
      const client = { deadAfterMs: 5_000, sessions: expect.arrayContaining([expect.anything()]) }
      expect(heartbeats.silent).toMatchObject([client, client, client])
      expect(heartbeats.raisedMs).toBeGreaterThan(0)
    })

    test('a purge removes the wait list of the killed process', async () => {
      await loaded.once.admin.purge()
      expect([waitLists, await countWaitLists()]).toEqual([1, 0])
    })
    return
  }

  test('a job with its own `encryption`, which the release stored but could not run, is finished', async () => {
    const once = createOnce({ store: loaded.store, quiet: true })
    const kind = once.define('pay-1', {
      encryption: keys(1),
      handler: (op, { cents }: { cents: number }) => op.transaction('book', () => cents),
    })
    await drained(once.worker({ kinds: [kind] }))
    expect(await kind.run(operation('pay-1', { cents: 4200 }))).toMatchObject({ replayed: true, value: 4200 })
  })
})

if (isRelease) {
  describe.skipIf(sharedMongo === undefined)('two processes', () => {
    takeOverCases(async () => {
      const database = await openDatabase(sharedMongo)
      onTestFinished(() => database.close())
      return { url: database.url, advance: (ms) => advance(database.db, ms) }
    })
  })
}
