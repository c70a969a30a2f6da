/** MongoDB: a replica set of three nodes, of which the primary or all are killed. */
import { type Db, type Document, MongoClient, type Timestamp } from 'mongodb'
import { MARKS, QUARANTINE, WAITING } from '../../../src/adapters/stores/mongodb/inbox/documents.ts'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { STEPS } from '../../../src/adapters/stores/mongodb/job/documents.ts'
import { OPERATIONS } from '../../../src/adapters/stores/mongodb/operation/documents.ts'
import { MESSAGES } from '../../../src/adapters/stores/mongodb/outbox/documents.ts'
import { AUDIT } from '../../../src/adapters/stores/mongodb/schema/audit-log-documents.ts'
import { createOnce } from '../../../src/index.ts'
import { eventually } from '../../../test/support/eventually.ts'
import { type MongoNode, startMongo } from '../../../test/support/services/mongodb.ts'
import { DEADLY, HOT, KEYS_OF_ORDERS, PROJECTION } from '../names.ts'
import type { HotDocument, Stored, StoreServer } from './server.ts'

const CHECKPOINT_WITHIN_MS = 180_000
const FINISHED = ['succeeded', 'rejected']

export async function startServer(): Promise<StoreServer> {
  const deployment = await startMongo('three')
  const url = deployment.url.replace('/?', '/soak?')
  const client = new MongoClient(url, { readConcernLevel: 'majority', heartbeatFrequencyMS: 1_000 })
  const db = client.db()
  const once = createOnce({ store: mongodb(db) })
  const kill = async (nodes: readonly MongoNode[]) => {
    await Promise.all(nodes.map((node) => node.kill()))
    // The others elect a primary first, so that the old one has to undo the writes that only it had.
    if (nodes.length === 1) await deployment.primary()
    await Promise.all(nodes.map((node) => node.restart()))
    await deployment.primary()
  }
  return {
    url,
    once,
    hot: hotDocumentIn(db),
    async prepare() {
      await once.migrate()
      for (const name of ['orders', 'bookings', 'projection', 'notes']) await db.createCollection(name)
      await db
        .collection('counter')
        .insertMany(Array.from({ length: KEYS_OF_ORDERS }, (_, n) => ({ key: `k${n}`, n: 0 })))
      await db.collection('stock').insertOne({ ...HOT, sold: 0 })
      await checkpoints(db, deployment.nodes)
    },
    clock: async () => Number((await db.command({ hello: 1 }))['localTime']),
    async deadly() {
      const [found] = await all(db, OPERATIONS.name, { 'job.kind': DEADLY.kind })
      return found && { state: found['state'], claims: found['job'].claims }
    },
    left: () => leftIn(db),
    stored: () => storedIn(db),
    async killPart() {
      await kill([await deployment.primary()])
      return 'SIGKILL of the primary of MongoDB'
    },
    async killAll() {
      await kill(deployment.nodes)
      return 'SIGKILL of all nodes of MongoDB'
    },
    async revive() {},
    async stop() {
      await client.close()
      await deployment.stop()
    },
  }
}

/** Without a checkpoint, a restarted node would make every collection and index again from its log. */
export async function checkpoints(db: Db, nodes: readonly MongoNode[]): Promise<void> {
  const { lastWrite } = await db.command({ hello: 1 })
  await Promise.all(nodes.map((node) => checkpoint(node, lastWrite.opTime.ts)))
}

/** A checkpoint has only the writes that the node has applied and knows a majority to have, so the first may be too early. */
function checkpoint(node: MongoNode, write: Timestamp): Promise<void> {
  const hasWrite = async (): Promise<boolean> => {
    await node.admin({ fsync: 1 })
    return write.lessThanOrEqual((await node.admin({ replSetGetStatus: 1 }))['lastStableRecoveryTimestamp'])
  }
  return eventually('a checkpoint has the migration', hasWrite, CHECKPOINT_WITHIN_MS)
}

function hotDocumentIn(db: Db): HotDocument {
  // A write outside of a transaction waits for the transaction that holds the document.
  const view = () =>
    db.collection('stock').updateOne(HOT, { $inc: { views: 1 } }, { maxTimeMS: 500, writeConcern: { w: 1 } })
  return {
    isFree: () =>
      view().then(
        () => true,
        () => false,
      ),
    async facts() {
      const rows = await Promise.all(
        ['orders', 'bookings', 'notes'].map((name) => all(db, name, { sale: { $exists: true } })),
      )
      const [stock] = await all(db, 'stock', HOT)
      return { sold: stock?.['sold'], sales: rows.flat().map(({ sale }) => sale) }
    },
  }
}

export function all<Row extends Document = Document>(
  db: Db,
  name: string,
  filter: Document = {},
  sort: Document = {},
): Promise<Row[]> {
  return db.collection(name).find<Row>(filter, { sort }).toArray()
}

export async function unfinishedMessagesIn(db: Db): Promise<readonly string[]> {
  return [
    ...(await all(db, MESSAGES.name)).map(({ id, state }) => `message ${id} is ${state}`),
    ...(await all(db, WAITING.name)).map(
      ({ messageId, reason }) => `message ${messageId} waits at the consumer: ${reason}`,
    ),
    ...(await all(db, QUARANTINE.name)).map(
      ({ messageId, reason }) => `message ${messageId} is quarantined at the consumer: ${reason}`,
    ),
  ]
}

async function leftIn(db: Db): Promise<readonly string[]> {
  const isDeadly = { 'job.kind': DEADLY.kind, state: 'parked' }
  const unfinished = await all(db, OPERATIONS.name, { state: { $exists: true, $nin: FINISHED }, $nor: [isDeadly] })
  const [counters, projected] = [await all(db, 'counter'), await all(db, 'projection')]
  const appliedOf = (key: string) => new Set(projected.filter((one) => one['key'] === key).map(({ n }) => n)).size
  return [
    ...unfinished.map(({ _id, state, job }) => `operation ${_id} is ${state}, ${job.reason ?? 'without reason'}`),
    ...(await unfinishedMessagesIn(db)),
    ...counters
      .filter(({ key, n }) => n !== appliedOf(key))
      .map(({ key, n }) => `${n - appliedOf(key)} messages of ${key} are not applied`),
  ]
}

async function storedIn(db: Db): Promise<Stored> {
  const finished = await all(db, OPERATIONS.name, { state: { $in: FINISHED } })
  const settled = new Set(finished.map(({ _id }) => _id))
  const ofJobs = new Set(finished.filter(({ job }) => job?.kind).map(({ outcome }) => JSON.parse(outcome)?.booking))
  const projected = await all<{ key: string; n: number; id: string }>(db, 'projection', {}, { seq: 1 })
  const marked = new Set((await all(db, MARKS.name, { consumer: PROJECTION })).map(({ messageId }) => messageId))
  const effects = await all(db, STEPS.name, { type: 'effect' })
  return {
    orders: await all<Stored['orders'][number]>(db, 'orders'),
    bookings: (await all(db, 'bookings')).map(({ ref, charge, booking }) => ({
      ref,
      charge,
      isOfJob: ofJobs.has(booking),
    })),
    counters: await all<Stored['counters'][number]>(db, 'counter', { n: { $gt: 0 } }),
    projected,
    notes: await all<Stored['notes'][number]>(db, 'notes', {}, { seq: 1 }),
    lostPrefetched: undefined,
    outcomes: finished.map(({ _id: id, scope, state, outcome, job, expiresAt }) => ({
      id,
      scope,
      state,
      outcome,
      createdAt: job?.createdAt.getTime(),
      expiresAt: Number(expiresAt),
    })),
    effects: effects.map(({ operation: id, state, result = null }) => ({
      id,
      state,
      result,
      settled: settled.has(id),
    })),
    unmarked: projected.map(({ id }) => id).filter((id) => !marked.has(id)),
    audit: await all<Stored['audit'][number]>(db, AUDIT.name),
  }
}
