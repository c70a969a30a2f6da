import { randomUUID } from 'node:crypto'
import { describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { OPERATIONS } from '../../../../src/adapters/stores/mongodb/operation/documents.ts'
import {
  MIGRATION,
  type MigrationDocument,
  SCHEMA_VERSION,
} from '../../../../src/adapters/stores/mongodb/schema/check.ts'
import { freshDatabase, openDatabase, sharedMongo, sharedShards, type TestDatabase } from '../../../support/mongodb.ts'
import { ORDER, onceOn, placeOrder } from '../../../support/scenes/mongodb-shop.ts'
import { startMongo } from '../../../support/services/mongodb.ts'

const MAJORITY = { writeConcern: { w: 'majority' } } as const

async function emptyDatabase(url: string | undefined): Promise<TestDatabase> {
  const database = await openDatabase(url)
  onTestFinished(() => database.close())
  return database
}

describe.skipIf(sharedMongo === undefined)('migrate and check on MongoDB', () => {
  test.each([
    ['a replica set', sharedMongo],
    ['two shards', sharedShards],
  ])('on %s nothing runs before the migration, and three processes may migrate at once', async (_, url) => {
    const { db } = await emptyDatabase(url)
    const once = onceOn(db)
    await expect(once.transaction(ORDER, placeOrder)).rejects.toThrow(/migrate.*SCHEMA_MISSING/)
    const plan = await once.migrate({ dryRun: true })
    expect(plan).toMatchObject({
      before: null,
      after: SCHEMA_VERSION,
      steps: [{ sql: expect.stringContaining(OPERATIONS.name) }],
    })
    expect(await db.listCollections().toArray()).toEqual([])
    await Promise.all([once.migrate(), onceOn(db).migrate(), onceOn(db).migrate()])
    await once.check()
    expect(await once.migrate()).toMatchObject({ before: SCHEMA_VERSION, after: SCHEMA_VERSION, steps: [] })
    for (let count = 0; count < 24; count += 1) await once.transaction({ ...ORDER, key: randomUUID() }, () => count)
    const parts = await db
      .collection(OPERATIONS.name)
      .aggregate([{ $collStats: { count: {} } }])
      .toArray()
    expect(parts.filter((part) => part['count'] > 0)).toHaveLength(url === sharedShards ? 2 : 1)
  })

  test('check names a dropped index, and migrate makes it again', async () => {
    const { db } = await freshDatabase(sharedMongo)
    await db.collection(OPERATIONS.name).dropIndex('purge')
    await expect(mongodb(db).check()).rejects.toThrow(`lack the index purge of ${OPERATIONS.name}`)
    await mongodb(db).migrate()
    await mongodb(db).check()
  })

  test('SC58: a newer schema is accepted while it is compatible, and refused after that', async () => {
    const { db } = await freshDatabase(sharedMongo)
    await db.collection(MIGRATION.name).updateOne({}, { $set: { version: 99 } }, MAJORITY)
    expect(await mongodb(db).migrate()).toMatchObject({ before: 99, after: 99, steps: [] })
    await db.collection(MIGRATION.name).updateOne({}, { $set: { compatibleFrom: 99 } }, MAJORITY)
    const once = onceOn(db)
    for (const call of [() => once.check(), () => once.migrate(), () => once.transaction(ORDER, placeOrder)]) {
      await expect(call()).rejects.toMatchObject({ code: 'SCHEMA_NEWER' })
    }
  })

  test('records that are sharded by another key than their id are refused, with the cure', async () => {
    const { client, db } = await emptyDatabase(sharedShards)
    await client.db('admin').command({ shardCollection: `${db.databaseName}.${OPERATIONS.name}`, key: { scope: 1 } })
    const once = onceOn(db)
    for (const call of [() => once.check(), () => once.migrate(), () => once.transaction(ORDER, placeOrder)]) {
      await expect(call()).rejects.toThrow(/sharded by {"scope":1}.*reshardCollection/)
    }
  })

  test('a standalone server is refused with the cure, also with restored collections, and no work runs', async () => {
    const server = await startMongo('standalone')
    onTestFinished(() => server.stop())
    const { db } = await emptyDatabase(server.url)
    await db.collection<MigrationDocument>(MIGRATION.name).insertOne({ _id: 'schema', version: 1, compatibleFrom: 1 })
    const once = onceOn(db)
    for (const call of [() => once.check(), () => once.migrate(), () => once.transaction(ORDER, placeOrder)]) {
      await expect(call()).rejects.toThrow(/standalone server.*--replSet/)
    }
    expect(await db.collection('orders').countDocuments()).toBe(0)
  })

  test('a client in the place of its database is refused', async () => {
    const { client } = await emptyDatabase(sharedMongo)
    // @ts-expect-error A client is not a database.
    expect(() => mongodb(client)).toThrow("mongodb() takes a database, such as client.db('shop')")
  })
})
