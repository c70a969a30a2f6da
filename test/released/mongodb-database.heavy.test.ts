/** Release 0.3.0 on MongoDB: the database that its build wrote, with its indexes, and its real worker. */
import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../src/adapters/stores/mongodb/index.ts'
import { loadMongo } from '../support/frozen/mongodb.ts'
import { advance, openDatabase, sharedMongo, type TestDatabase } from '../support/mongodb.ts'
import { databaseCases } from './database.cases.ts'
import { piecesCase } from './messages.cases.ts'
import { ACT, AGE_MS, drained, keys, type Loaded, operation, shopOn } from './shop.ts'
import { takeOverCases } from './take-over.cases.ts'

describe.skipIf(sharedMongo === undefined).each(['21815d9'])('the database of %s', (commit) => {
  let database: TestDatabase
  let loaded: Loaded
  beforeAll(async () => {
    database = await openDatabase(sharedMongo)
    const { db } = database
    const writtenAt = await loadMongo(db, readFileSync(`test/released/${commit}/data/mongodb.jsonl`, 'utf8'))
    await advance(db, writtenAt.getTime() + AGE_MS - Date.now())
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

  databaseCases(commit, () => loaded)
  piecesCase(() => loaded, 9_000_000)

  test('a job with its own `encryption`, which the release stored but could not run, is finished', async () => {
    const kind = loaded.once.define('pay-1', {
      encryption: keys(1),
      handler: (op, { cents }: { cents: number }) => op.transaction('book', () => cents),
    })
    await drained(loaded.once.worker({ kinds: [kind] }))
    expect(await kind.run(operation('pay-1', { cents: 4200 }))).toMatchObject({ replayed: true, value: 4200 })
  })
})

describe.skipIf(sharedMongo === undefined)('two processes', () => {
  takeOverCases(async () => {
    const database = await openDatabase(sharedMongo)
    onTestFinished(() => database.close())
    return { url: database.url, advance: (ms) => advance(database.db, ms) }
  })
})
