/** Two shards, while chunks move between them or a transaction has committed on only one. */
import { randomUUID } from 'node:crypto'
import type { Document } from 'mongodb'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { JOBS, STEPS } from '../../../../src/adapters/stores/mongodb/job/documents.ts'
import { MESSAGES } from '../../../../src/adapters/stores/mongodb/outbox/documents.ts'
import { createOnce } from '../../../../src/index.ts'
import { effectOf, jobOf } from '../../../contracts/store/job/setup.ts'
import { eventually } from '../../../support/eventually.ts'
import { openDatabase, type TestDatabase } from '../../../support/mongodb.ts'
import { retried } from '../../../support/scenes/mongodb-fail-over.ts'
import { recordingBroker } from '../../../support/scenes/mongodb-outbox.ts'
import { QUICK } from '../../../support/scenes/relay.ts'
import { seededRandom } from '../../../support/seeded-random.ts'
import { installedServer } from '../../../support/services/installed.ts'
import { type MongoDeployment, type MongoNode, startMongo } from '../../../support/services/mongodb.ts'

const LONG_MS = 300_000
const KEYS = ['a', 'b']
/** A move gives up if a transaction holds the collection for half a second, which is common on a busy machine. */
const MOVE_TRIES_MAX = 100

describe.skipIf(installedServer('mongodb') === undefined)('two shards of MongoDB', () => {
  let deployment: MongoDeployment
  let database: TestDatabase
  beforeAll(async () => {
    // A chunk can return to a shard only after its old copy is deleted there, by default after 15 minutes.
    deployment = await startMongo('sharded', { orphanCleanupDelaySecs: 0 })
    database = await openDatabase(deployment.url)
    await database.client.db('admin').command({ balancerStop: 1 })
    await mongodb(database.db).migrate()
  }, LONG_MS)
  afterAll(async () => {
    await database.client.close()
    await deployment.stop()
  })

  async function chunksOf(name: string): Promise<Document[]> {
    const config = database.client.db('config')
    const _id = `${database.db.databaseName}.${name}`
    const collection = await config.collection<{ _id: string; uuid: unknown }>('collections').findOne({ _id })
    return await config.collection('chunks').find({ uuid: collection?.uuid }).toArray()
  }

  async function moveAway(name: string, { min, max, shard }: Document): Promise<void> {
    const toShard = shard === 'shard0' ? 'shard1' : 'shard0'
    const move = { moveRange: `${database.db.databaseName}.${name}`, min, max, toShard, waitForDelete: true }
    for (let tries = 1; ; tries += 1) {
      try {
        return void (await database.client.db('admin').command(move))
      } catch (error) {
        if (tries === MOVE_TRIES_MAX) throw error
      }
    }
  }

  test('I1, I8: while every chunk moves, each work commits once, its job runs once, and each key keeps its order', async () => {
    const { db } = database
    const counters = db.collection<{ _id: string; n: number }>('counters')
    await counters.insertMany(KEYS.map((_id) => ({ _id, n: 0 })))
    const bookings = await db.createCollection('bookings')
    const once = createOnce({ store: mongodb(db, { answerTimeoutMs: 60_000 }), outbox: { lanes: 4 }, quiet: true })
    onTestFinished(() => once.stop())
    const charged: string[] = []
    const kind = once.define('book', {
      leaseMs: LONG_MS,
      failuresMax: 1_000,
      async handler(op) {
        await op.effect('charge', { request: {}, call: () => charged.push(op.key), delivery: 'at-most-once' })
        await op.transaction('book', ({ tx }) => tx.collection('bookings').insertOne({ key: op.key }).then(Boolean))
      },
    })
    // Refusals keep messages in the chunks that move.
    const random = seededRandom(7)
    const { broker, accepted } = recordingBroker(() => random() < 0.2)
    const settings = { backoff: QUICK.backoff, leaseMs: 120_000, strictOrder: true, batchMax: 4, onEvent: () => {} }
    await once.relay({ ...settings, broker }).start()
    await once.worker({ kinds: [kind], onEvent: () => {} }).start()

    const placeOnce = (key: string, orderingKey: string) =>
      once.transaction(
        { scope: 'shop', key, payload: null },
        async ({ tx, outbox }) => {
          const own = tx.collection<{ _id: string; n: number }>('counters')
          const { n = 0 } = (await own.findOneAndUpdate({ _id: orderingKey }, { $inc: { n: 2 } })) ?? {}
          await outbox.add([n, n + 1].map((payload) => ({ topic: 'a.v1', orderingKey, payload })))
          await kind.start({ scope: 'jobs', key, payload: null })
          return n
        },
        { timeoutMs: 60_000, whenInProgress: 'wait', waitMs: 60_000 },
      )
    // A shard lets a transaction wait only half a second for the end of a move, and to `start` that wait looks like a lock.
    const place = (key: string, orderingKey: string) =>
      retried(() => placeOnce(key, orderingKey), 'OPERATION_IN_PROGRESS')
    const placed = KEYS.map((orderingKey) => ({ orderingKey, keys: [] as string[] }))
    const allKeys = () => placed.flatMap(({ keys }) => keys).sort()
    let isMoving = true
    const write = async ({ orderingKey, keys }: (typeof placed)[number]) => {
      while (isMoving) {
        const key = randomUUID()
        expect((await place(key, orderingKey)).value).toBe(2 * keys.length)
        keys.push(key)
        const earlier = Math.floor(random() * keys.length)
        expect(await place(String(keys[earlier]), orderingKey)).toMatchObject({ replayed: true, value: 2 * earlier })
      }
    }
    const move = async () => {
      for (const { name } of [MESSAGES, JOBS, STEPS]) {
        for (const chunk of await chunksOf(name)) {
          await moveAway(name, chunk)
          const counts = placed.map(({ keys }) => keys.length)
          await eventually('each key has a newer work', () =>
            placed.every(({ keys }, at) => keys.length !== counts[at]),
          )
        }
      }
    }
    await Promise.all([move().finally(() => (isMoving = false)), ...placed.map(write)])

    const isIdle = async () =>
      (await db.collection(MESSAGES.name).countDocuments()) === 0 &&
      (await once.admin.unfinished({ states: ['processing', 'unknown', 'parked'] })).length === 0
    await eventually('all messages are published and all jobs are finished', isIdle, LONG_MS / 2)
    for (const { orderingKey, keys } of placed) {
      const numbers = accepted.filter((one) => one.orderingKey === orderingKey).map(({ payload }) => Number(payload))
      // The relay may send a message again after an error of the database.
      expect([...new Set(numbers)]).toEqual(Array.from({ length: 2 * keys.length }, (_, n) => n))
    }
    expect(charged.sort()).toEqual(allKeys())
    expect((await bookings.find().toArray()).map(({ key }) => String(key)).sort()).toEqual(allKeys())
  })

  test("I5: a successor reads a step that is committed on its operation's shard and only prepared on its own", async () => {
    const { db } = database
    const { jobs } = mongodb(db, { answerTimeoutMs: LONG_MS })
    const job = jobOf()
    const shardOf = async (name: string, filter: Document) =>
      (await db.collection(name).find(filter).explain('queryPlanner'))['queryPlanner'].winningPlan.shards[0].shardName
    const shardOfSteps = () => shardOf(STEPS.name, { operation: job.id })
    if ((await shardOfSteps()) === (await shardOf(JOBS.name, { _id: job.id }))) {
      for (const chunk of await chunksOf(STEPS.name)) await moveAway(STEPS.name, chunk)
    }
    const slow = deployment.nodes[(await shardOfSteps()) === 'shard0' ? 0 : 1] as MongoNode
    await jobs.claim(job, LONG_MS)
    expect(await jobs.steps(job.id)).toEqual([])

    const hang = { configureFailPoint: 'hangBeforeCommitingTxn' }
    const { count } = await slow.admin({ ...hang, mode: 'alwaysOn' })
    const storing = jobs.writeStep({ id: job.id, token: job.token, fence: 1n }, effectOf('charge'))
    await slow.admin({ waitForFailPoint: hang.configureFailPoint, timesEntered: count + 1, maxTimeMS: 60_000 })
    const operations = db.collection<{ _id: string }>(JOBS.name)
    await operations.updateOne({ _id: job.id }, { $set: { 'job.leaseUntil': new Date(0) } })
    const next = { id: job.id, former: job.token, token: randomUUID(), leaseMs: LONG_MS, claimsMax: 3 }
    expect(await jobs.takeOver(next)).toMatchObject({ kind: 'claimed' })
    expect(await jobs.steps(job.id, { mayBeStale: true })).toEqual([])
    let hasAnswered = false
    const reading = jobs.steps(job.id).finally(() => {
      hasAnswered = true
    })
    await eventually('the read waits or has answered', async () => {
      const { inprog } = await slow.admin({ currentOp: 1, prepareReadConflicts: { $gt: 0 } })
      return hasAnswered || inprog.length > 0
    })
    await slow.admin({ ...hang, mode: 'off' })
    expect(await storing).toBe('stored')
    expect(await reading).toMatchObject([{ name: 'charge', state: 'intended' }])
  })
})
