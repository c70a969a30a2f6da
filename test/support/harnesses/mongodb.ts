import { type Db, MongoClient } from 'mongodb'
import { afterAll, beforeEach } from 'vitest'
import { type MongoTx, mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { LANES, MESSAGES } from '../../../src/adapters/stores/mongodb/outbox/documents.ts'
import {
  AUDIT,
  AUDIT_ORDER,
  type AuditDocument,
} from '../../../src/adapters/stores/mongodb/schema/audit-log-documents.ts'
import type { StoreHarness } from '../../../tools/conformance/store/harness.ts'
import { type OpenPartialStore, partialHarness } from '../../../tools/conformance/store/partial-harness.ts'
import { advance, openDatabase, ownCollections, runningOperations, STRICT, type TestDatabase } from '../mongodb.ts'

/**
 * The suite's harness over a database of its own for each store that is open. A store that was closed leaves it, emptied, to
 * the next one: new collections cost more than most cases. Call it while a file collects its tests.
 */
export function mongoHarness(url: string | undefined): StoreHarness<MongoTx<Db>> {
  const all: TestDatabase[] = []
  const free: Db[] = []
  afterAll(() => Promise.all(all.map((database) => database.close())))
  beforeEach(({ onTestFailed }) => {
    onTestFailed(async ({ task }) => {
      if (url === undefined || task.result?.errors?.[0]?.message.includes('timed out') !== true) return
      console.error(`MongoDB is running: ${await runningOperations(url)}`)
    })
  })
  async function newDatabase(): Promise<Db> {
    const database = await openDatabase(url, STRICT)
    all.push(database)
    await mongodb(database.db).migrate()
    await database.db.createCollection('business')
    return database.db
  }
  return partialHarness({
    // This client never connects.
    sample: mongodb(new MongoClient('mongodb://127.0.0.1:1/').db('sample')),
    async open() {
      const db = free.pop() ?? (await newDatabase())
      return openOn(db, async () => {
        const names = [...(await ownCollections(db)), 'business']
        // A transaction that a failed case has left open holds its documents; the next case then gets another database.
        await Promise.all(names.map((name) => db.collection(name).deleteMany({}, { maxTimeMS: 3_000 }))).then(
          () => free.push(db),
          () => {},
        )
      })
    },
  })
}

/** The store in a migrated, empty database. */
export function openOn(db: Db, close: () => Promise<void>): OpenPartialStore<MongoTx<Db>> {
  // No case tests this limit, and a busy machine can need seconds for a thousand documents.
  const store = mongodb(db, { answerTimeoutMs: 60_000 })
  // `once.in` takes the application's session in the place of a `tx`.
  const asTx = (session: object) => session as MongoTx<Db>
  return {
    store,
    async write(tx, name) {
      if ('collection' in tx) await tx.collection('business').insertOne({ name })
      else await db.collection('business').insertOne({ name }, { session: tx })
    },
    count: (name) => db.collection('business').countDocuments({ name }),
    async transaction(work) {
      const session = db.client.startSession()
      try {
        session.startTransaction()
        const result = await work(asTx(session))
        await session.commitTransaction()
        return result
      } finally {
        await session.endSession()
      }
    },
    async idleHandle() {
      const session = db.client.startSession()
      return { tx: asTx(session), close: () => session.endSession() }
    },
    async historyIds() {
      const published = db.collection<{ id: string }>(MESSAGES.name).find({ state: 'published' })
      return (await published.sort({ publishedAt: 1, seq: 1 }).toArray()).map(({ id }) => id)
    },
    async moveToAnotherCluster() {
      await db.collection(LANES.name).updateMany({}, { $set: { cluster: 'another' } })
    },
    async audited() {
      const documents = await db.collection<AuditDocument>(AUDIT.name).find().sort(AUDIT_ORDER).toArray()
      return documents.map(({ act, subject, actor, reason }) => ({ act, subject, actor, reason }))
    },
    advance: (ms) => advance(db, ms),
    close,
  }
}
