/** MongoDB for heavy and release tests: the run's deployments, databases of their own, fail points, and the clock. */
import { randomBytes } from 'node:crypto'
import { type Collection, type Db, type Document, MongoClient, type MongoClientOptions } from 'mongodb'
import { inject, onTestFinished } from 'vitest'
import { HEARTBEATS } from '../../src/adapters/stores/mongodb/connection/heartbeat/documents.ts'
import { mongodb } from '../../src/adapters/stores/mongodb/index.ts'
import { AUDIT } from '../../src/adapters/stores/mongodb/schema/audit-log-documents.ts'
import { PREFIX } from '../../src/adapters/stores/mongodb/schema/collection-declaration.ts'

/** A replica set of one node. It starts only for a test file with this name in it: `describe.skipIf(sharedMongo === undefined)`. */
export const sharedMongo: string | undefined = inject('mongo')

/** The same for mongos with two shards. Only release tests get it: its processes would slow down all of CI. */
export const sharedShards: string | undefined = inject('mongoShards')

/** The options of the snippet that Atlas shows under "Connect". */
export const STRICT: MongoClientOptions = { serverApi: { version: '1', strict: true, deprecationErrors: true } }

export interface TestDatabase {
  readonly client: MongoClient
  readonly db: Db
  /** With the name of the database, for other processes and Mongoose. Their calls meet `failCommand` too. */
  readonly url: string
  /** Drops the database and closes the client. */
  readonly close: () => Promise<void>
}

/** An empty database with a client of its own. The caller closes it. */
export async function openDatabase(
  url: string | undefined,
  options: MongoClientOptions = {},
  name = `eo_${randomBytes(6).toString('hex')}`,
): Promise<TestDatabase> {
  if (url === undefined) throw new Error('this test needs MongoDB and must be skipped without')
  const [hosts, query] = url.split('/?')
  const own = `${hosts?.replace(/\/$/, '')}/${name}?appName=${name}${query === undefined ? '' : `&${query}`}`
  const client = await new MongoClient(own, options).connect()
  const db = client.db()
  const close = async () => {
    // A transaction that a test has left open would hold the drop up for a minute.
    await db.dropDatabase({ timeoutMS: 3_000 }).catch(() => {})
    await client.close()
  }
  return { client, db, url: own, close }
}

/** A migrated database that goes when the test ends. */
export async function freshDatabase(url: string | undefined, options: MongoClientOptions = {}): Promise<TestDatabase> {
  const opened = await openDatabase(url, options)
  onTestFinished(() => opened.close())
  await mongodb(opened.db).migrate()
  return opened
}

const emptied: { readonly url: string | undefined; readonly name: string }[] = []

/**
 * Like `freshDatabase`, for a test that leaves our collections and indexes as they are. The next test of the file gets the same
 * database, emptied, because a migration costs more than most tests. The last one goes with the server.
 */
export async function reusedDatabase(url: string | undefined, options: MongoClientOptions = {}): Promise<TestDatabase> {
  const at = emptied.findIndex((one) => one.url === url)
  const opened = await openDatabase(url, options, at < 0 ? undefined : emptied.splice(at, 1)[0]?.name)
  const { db, client } = opened
  onTestFinished(async () => {
    try {
      const all = await db.listCollections({}, { nameOnly: true }).toArray()
      const names = all.map(({ name }) => name).filter((name) => name !== `${PREFIX}migration`)
      const bounds = { maxTimeMS: 10_000, writeConcern: { w: 'majority' } } as const
      await Promise.all(names.map((name) => db.collection(name).deleteMany({}, bounds)))
      emptied.push({ url, name: db.databaseName })
    } finally {
      await client.close()
    }
  })
  if (at < 0) await mongodb(db).migrate()
  return opened
}

/**
 * Makes commands of this database's clients fail, and returns the function that ends it. A server has one such fail point, so a
 * test file that calls this starts its own server.
 *
 * @example failCommand(db, { times: 1 }, { failCommands: ['commitTransaction'], closeConnection: true })
 */
export async function failCommand(db: Db, mode: Document | 'alwaysOn', data: Document): Promise<() => Promise<void>> {
  const admin = db.client.db('admin')
  await admin.command({ configureFailPoint: 'failCommand', mode, data: { appName: db.databaseName, ...data } })
  return async () => void (await admin.command({ configureFailPoint: 'failCommand', mode: 'off' }))
}

/** What the server is running, and its open transactions: a test that hangs prints them. */
export async function runningOperations(url: string): Promise<string> {
  const client = new MongoClient(url, { timeoutMS: 10_000 })
  const stages = [
    { $currentOp: { allUsers: true } },
    { $match: { $or: [{ secs_running: { $gte: 5 }, client: { $exists: true } }, { transaction: { $exists: true } }] } },
    { $match: { 'command.hello': { $exists: false } } },
    { $limit: 10 },
  ]
  try {
    const found = await client.db('admin').aggregate(stages).toArray()
    return found.map((operation) => JSON.stringify(operation).slice(0, 1_500)).join('\n') || 'nothing'
  } catch (error) {
    return String(error)
  } finally {
    await client.close()
  }
}

/** Whether a command that a test has seen comes from the heartbeat, which sends at any time. */
export function isOfHeartbeat(command: Document): boolean {
  return Object.values(command)[0] === HEARTBEATS
}

/** The names of our collections that hold data of processes. */
export async function ownCollections(db: Db): Promise<string[]> {
  const all = await db.listCollections({}, { nameOnly: true }).toArray()
  const others = [`${PREFIX}migration`, HEARTBEATS]
  return all.map(({ name }) => name).filter((name) => name.startsWith(PREFIX) && !others.includes(name))
}

/** Moves every stored date `ms` into the past, as if so much time had passed. Waits for transactions that wrote these documents. */
export async function advance(db: Db, ms: number): Promise<void> {
  const names = (await ownCollections(db)).filter((name) => name !== AUDIT.name)
  await Promise.all(
    names.map(async (name) => {
      if (name === `${PREFIX}process`) return await advanceIds(db.collection(name), ms)
      const collection = db.collection(name)
      const writes = (await collection.find().toArray()).flatMap((document) => {
        const moved = datesIn(document, '').map(([path, date]) => [path, new Date(date.getTime() - ms)])
        const update = { $set: Object.fromEntries(moved) }
        return moved.length === 0 ? [] : [{ updateOne: { filter: { _id: document._id }, update } }]
      })
      if (writes.length > 0) await collection.bulkWrite(writes, { ordered: false, writeConcern: { w: 'majority' } })
    }),
  )
}

/** The row of a process has its time at the start of its id, and an id cannot be updated. */
async function advanceIds(rows: Collection<{ _id: string }>, ms: number): Promise<void> {
  const found = await rows.find().toArray()
  if (found.length === 0) return
  const earlier = (at: string) => new Date(Date.parse(at) - ms).toISOString()
  await rows.deleteMany({ _id: { $in: found.map(({ _id }) => _id) } })
  const moved = found.map((row) => ({ ...row, _id: row._id.replace(/^\S+/, earlier) }))
  await rows.insertMany(moved, { writeConcern: { w: 'majority' } })
}

function datesIn(value: unknown, path: string): [string, Date][] {
  if (value instanceof Date) return [[path, value]]
  if (typeof value !== 'object' || value === null || '_bsontype' in value) return []
  return Object.entries(value).flatMap(([name, member]) => datesIn(member, path === '' ? name : `${path}.${name}`))
}
