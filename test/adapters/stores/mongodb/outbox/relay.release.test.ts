import { randomUUID } from 'node:crypto'
import { describe, expect, onTestFinished, test } from 'vitest'
import { QUARANTINE } from '../../../../../src/adapters/stores/mongodb/inbox/documents.ts'
import { mongodb } from '../../../../../src/adapters/stores/mongodb/index.ts'
import { LANES as LANES_COLLECTION } from '../../../../../src/adapters/stores/mongodb/outbox/documents.ts'
import { createOnce } from '../../../../../src/index.ts'
import { rowOf } from '../../../../../tools/conformance/store/outbox-setup.ts'
import { reusedDatabase, sharedMongo, sharedShards } from '../../../../support/mongodb.ts'
import { outboxOn, recordingBroker } from '../../../../support/scenes/mongodb-outbox.ts'
import { QUICK, until } from '../../../../support/scenes/relay.ts'
import { seededRandom } from '../../../../support/seeded-random.ts'

interface Counter {
  _id: string
  n: number
}

const RELAY = { backoff: QUICK.backoff, leaseMs: 120_000, publishTimeoutMs: 30_000 }
const LANES = 4
const KEYS = Array.from({ length: 4 }, (_, index) => `k${index}`)
const COMMITS = 8

describe.skipIf(sharedMongo === undefined)('relays on MongoDB', () => {
  const [replicaSet, sharded] = [() => reusedDatabase(sharedMongo), () => reusedDatabase(sharedShards)]

  test('behind mongos both shards get lanes, and a read asks one shard', async () => {
    const { messages, commit } = outboxOn((await sharded()).db)
    await commit(Array.from({ length: 16 }, (_, lane) => rowOf(null, { lane })))
    const shards = await messages.aggregate([{ $collStats: { count: {} } }]).toArray()
    expect(shards.map(({ count }) => count > 0)).toEqual([true, true])
    const plan = await messages.find({ lane: 3, state: 'pending' }).explain('queryPlanner')
    expect(plan['queryPlanner'].winningPlan.stage).toBe('SINGLE_SHARD')
  })

  test.for([
    ['a replica set', replicaSet],
    ['two shards', sharded],
  ] as const)(
    'I8: two relays keep the order of each key on %s, although the broker refuses messages',
    async ([, database]) => {
      const { db } = await database()
      await db.collection<Counter>('counters').insertMany(KEYS.map((_id) => ({ _id, n: 0 })))
      const random = seededRandom(7)
      const { broker, accepted } = recordingBroker(() => random() < 0.12)
      const onces = [0, 1].map(() =>
        createOnce({ store: mongodb(db, { answerTimeoutMs: 60_000 }), outbox: { lanes: LANES } }),
      )
      const relays = onces.map((once) =>
        once.relay({ ...RELAY, broker, strictOrder: true, batchMax: 4, onEvent: () => {} }),
      )
      onTestFinished(async () => void (await Promise.all(relays.map((relay) => relay.stop()))))
      await relays[0]?.start()
      const write = () =>
        Promise.all(
          KEYS.map(async (key) => {
            for (let commit = 0; commit < COMMITS / 2; commit += 1) {
              await onces[commit % 2]?.transaction(
                { scope: 'shop', key: randomUUID(), payload: null },
                async ({ tx, outbox }) => {
                  const options = { returnDocument: 'after' } as const
                  const { n = 0 } =
                    (await tx
                      .collection<Counter>('counters')
                      .findOneAndUpdate({ _id: key }, { $inc: { n: 2 } }, options)) ?? {}
                  await outbox.add([n - 2, n - 1].map((payload) => ({ topic: 'a.v1', orderingKey: key, payload })))
                },
              )
            }
          }),
        )
      await write()
      await until('the first relay has published', () => accepted.length > 0)
      await relays[1]?.start()
      // Its lanes go to the other relay with their parked messages, and both compete for them while the writers go on.
      await Promise.all([write(), relays[0]?.stop().then(() => relays[0]?.start())])
      await until('all have arrived', () => accepted.length >= 2 * COMMITS * KEYS.length, 110_000)
      await Promise.all(relays.map((relay) => relay.stop()))
      expect(await outboxOn(db).messages.countDocuments()).toBe(0)
      for (const key of KEYS) {
        const numbers = accepted.filter(({ orderingKey }) => orderingKey === key).map(({ payload }) => Number(payload))
        expect(numbers, key).toEqual(Array.from({ length: 2 * COMMITS }, (_, n) => n))
      }
    },
  )

  test('behind mongos, a listener that writes to a missing collection fails with that cause, and drain ends', async () => {
    const { db } = await sharded()
    const once = createOnce({ store: mongodb(db, { answerTimeoutMs: 60_000 }), outbox: { lanes: 16 }, quiet: true })
    const listeners = await once.listen(
      {
        mail: {
          topics: ['a.v1'],
          attemptsMax: 1,
          async handle({ tx, outbox }) {
            await tx.collection('missing').insertOne({})
            // Whichever shard has the mark, these reach both.
            await outbox.add(
              Array.from({ length: 64 }, (_, n) => ({ topic: 'b.v1', orderingKey: `k${n}`, payload: n })),
            )
          },
        },
      },
      { relay: RELAY },
    )
    onTestFinished(() => listeners.stop())
    await once.transaction({ scope: 'shop', key: 'k', payload: null }, async ({ outbox }) => {
      await outbox.add({ topic: 'a.v1', payload: 1 })
    })
    await listeners.drain({ timeoutMs: 110_000 })
    const quarantined = await db.collection(QUARANTINE.name).find().toArray()
    expect(quarantined).toMatchObject([{ lastError: expect.stringContaining('NOT_A_TRANSACTION') }])
  })

  test('a relay on a restored database publishes nothing, and names the steps that exist on MongoDB', async () => {
    const { db } = await replicaSet()
    const { outbox, own } = outboxOn(db)
    await outbox.release(await own())
    await db.collection(LANES_COLLECTION.name).updateMany({}, { $set: { cluster: 'another' } })
    const once = createOnce({ store: mongodb(db, { answerTimeoutMs: 60_000 }) })
    const relay = once.relay({ ...RELAY, broker: recordingBroker().broker, onEvent: () => {} })
    onTestFinished(() => relay.stop())
    await relay.start()
    await expect
      .poll(async () => (await relay.health()).reason, { timeout: 60_000 })
      .toMatch(/^this database was restored or copied.* adopt\. .*run no relay here$/)
  })

  test('R52: a refused message that is sent at most once is gone, and another is sent again and kept as history', async () => {
    const { db, client } = await replicaSet()
    const once = createOnce({ store: mongodb(db, { answerTimeoutMs: 60_000 }) })
    const tried: string[] = []
    const { broker, accepted } = recordingBroker(({ topic }) => {
      tried.push(topic)
      return tried.indexOf(topic) === tried.length - 1
    })
    await client.withSession((session) =>
      session.withTransaction(() =>
        once.in(session).outbox.add([
          { topic: 'once.v1', payload: 1, delivery: 'at-most-once' },
          { topic: 'again.v1', payload: 2 },
        ]),
      ),
    )
    const relay = once.relay({ ...RELAY, broker, history: true, onEvent: () => {} })
    onTestFinished(() => relay.stop())
    await relay.start()
    const { messages } = outboxOn(db)
    await until(
      'both are settled',
      async () => tried.length >= 3 && (await messages.countDocuments({ state: 'published' })) === 2,
    )
    await relay.stop()
    expect(tried.sort()).toEqual(['again.v1', 'again.v1', 'once.v1'])
    expect(accepted.map(({ topic }) => topic)).toEqual(['again.v1'])
  })
})
