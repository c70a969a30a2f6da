import { once as eventOf } from 'node:events'
import { connect } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import type { Db, MongoClientOptions } from 'mongodb'
import { describe, type TestContext, test } from 'vitest'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { createOnce } from '../../../../src/index.ts'
import { eventually } from '../../../support/eventually.ts'
import { openDatabase, STRICT, sharedMongo, sharedShards } from '../../../support/mongodb.ts'
import { retried } from '../../../support/scenes/mongodb-fail-over.ts'
import { startMongo } from '../../../support/services/mongodb.ts'
import { movingAddress } from '../../../support/services/moving-address.ts'

/** The driver then ends no wait by itself. */
const PATIENT: MongoClientOptions = { connectTimeoutMS: 0 }
const LIMIT = { timeout: 120_000 }

async function shop(context: TestContext, url: string | undefined, options: MongoClientOptions) {
  const { db, client } = await openDatabase(url, options)
  const once = createOnce({ store: mongodb(db), quiet: true })
  context.onTestFinished(() => once.close().then(() => client.close()))
  await once.migrate()
  await db.collection('stock').insertOne({})
  await db.createCollection('orders')
  const order = (key: string) =>
    once.transaction({ scope: 'shop', key, payload: null }, async ({ tx }) => {
      await tx.collection('orders').insertOne({ key })
    })
  await order('first')
  return { db, client, once, order }
}

async function shopAtMovingAddress(context: TestContext, options: MongoClientOptions = {}) {
  const server = { port: Number(new URL(sharedMongo ?? '').port) }
  const address = await movingAddress(server)
  context.onTestFinished(() => address.close())
  const url = `mongodb://127.0.0.1:${address.port}/?directConnection=true`
  return { ...(await shop(context, url, { ...PATIENT, ...options })), address, server }
}

/** Longer than two questions to the server. */
const slowRead = (db: Db) => db.collection('stock').findOne({ $where: 'sleep(24000) || true' })
const write = (db: Db) => db.collection('stock').insertOne({})

describe.skipIf(sharedMongo === undefined).concurrent('MongoDB', () => {
  test.for([
    ['a plain client', {}],
    ['a strict client', STRICT],
  ] as const)('the writes of %s on silent connections end, and work goes on', LIMIT, async ([, options], context) => {
    const { db, client, order, address, server } = await shopAtMovingAddress(context, options)
    await Promise.all(Array.from({ length: 8 }, () => client.db('admin').command({ ping: 1 })))
    address.silence()
    address.moveTo(server)
    // Of the writes that lose their connections together, the driver repeats only the first.
    await Promise.allSettled([write(db), write(db)])
    await retried(() => order('second'), 'OPERATION_IN_PROGRESS')
    context.expect(await db.collection('orders').countDocuments()).toBe(2)
  })

  test('a connection that goes silent between two calls of a transaction is cut', LIMIT, async (context) => {
    const { db, client, address, server } = await shopAtMovingAddress(context)
    const session = client.startSession()
    session.startTransaction()
    await db.collection('stock').updateOne({}, { $set: { sold: 1 } }, { session })
    address.silence()
    address.moveTo(server)
    await context.expect(db.collection('stock').findOne({}, { session })).rejects.toThrow()
    // The server still has the transaction, so its time limit has not ended the wait.
    const idle = [{ $currentOp: {} }, { $match: { 'lsid.id': session.id?.id, type: 'idleSession' } }]
    context.expect(await client.db('admin').aggregate(idle).toArray()).toHaveLength(1)
    await session.endSession()
  })

  test('handshakes that began during the silence do not keep the pool from connecting', LIMIT, async (context) => {
    const { db, client, order, address, server } = await shopAtMovingAddress(context, { heartbeatFrequencyMS: 500 })
    await client.db('admin').command({ sleep: 1, lock: 'none', secs: 2 })
    let handshakes = 0
    client.on('connectionCreated', () => (handshakes += 1))
    address.silence()
    const writes = Promise.allSettled(Array.from({ length: 20 }, () => write(db)))
    await eventually('two handshakes', () => handshakes >= 2)
    // The address accepts in order, so it has both before this one.
    await eventOf(
      connect(address.port, '127.0.0.1')
        .on('error', () => {})
        .unref(),
      'connect',
    )
    await setImmediate()
    address.moveTo(server)
    await writes
    await retried(() => order('second'), 'OPERATION_IN_PROGRESS')
    context.expect(await db.collection('orders').countDocuments()).toBe(2)
  })

  test.for([
    ['of a replica set', sharedMongo],
    ['behind mongos', sharedShards],
  ] as const)('a long operation %s keeps its connection', LIMIT, async ([, url], context) => {
    const { db, client } = await shop(context, url, { retryReads: false })
    const closed: unknown[] = []
    client.on('connectionClosed', ({ reason }) => closed.push(reason))
    context.expect(await slowRead(db)).not.toBeNull()
    context.expect(closed).toEqual([])
  })

  test.for(['hello', 'checkedOutConnections'])(
    'a long operation is not cut if %s is missing',
    LIMIT,
    async (name, context) => {
      const { db, client } = await shop(context, sharedMongo, { retryReads: false })
      const reading = slowRead(db)
      const { servers } = (client as unknown as { topology: { s: { servers: Map<string, { pool: Pool }> } } }).topology
        .s
      const [pool] = Array.from(servers.values(), (server) => server.pool)
      await eventually('the read', async () => {
        const { inprog } = await db.admin().command({ currentOp: 1, ns: `${db.databaseName}.stock` })
        return inprog.length > 0
      })
      for (const owner of name === 'hello' ? (pool?.checkedOutConnections ?? []) : [pool])
        Object.defineProperty(owner, name, { value: undefined })
      context.expect(await reading).not.toBeNull()
    },
  )

  test('a write that waits for a frozen primary ends after the election', { timeout: 240_000 }, async (context) => {
    const deployment = await startMongo('three')
    context.onTestFinished(() => deployment.stop())
    const { db, order } = await shop(context, deployment.url, PATIENT)
    const { pid } = await (await deployment.primary()).admin({ serverStatus: 1 })
    process.kill(Number(pid), 'SIGSTOP')
    await Promise.allSettled([write(db)])
    await retried(() => order('second'), 'OPERATION_IN_PROGRESS')
    context.expect(await db.collection('orders').countDocuments()).toBe(2)
    process.kill(Number(pid), 'SIGCONT')
  })
})

interface Pool {
  readonly checkedOutConnections: Set<object>
}
