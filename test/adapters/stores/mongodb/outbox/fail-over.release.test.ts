import { type Document, MongoClient, Timestamp } from 'mongodb'
import { describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../../../../src/adapters/stores/mongodb/index.ts'
import { present, rowOf } from '../../../../../tools/conformance/store/outbox-setup.ts'
import { outboxOn } from '../../../../support/scenes/mongodb-outbox.ts'
import { until } from '../../../../support/scenes/relay.ts'
import { installedServer } from '../../../../support/services/installed.ts'
import { type MongoNode, type MongoShape, startMongo } from '../../../../support/services/mongodb.ts'

const TEST_MS = 300_000

async function deploy(shape: MongoShape) {
  const deployment = await startMongo(shape)
  const client = new MongoClient(deployment.url)
  onTestFinished(async () => {
    await client.close()
    await deployment.stop()
  })
  const db = client.db('shop')
  await mongodb(db).migrate()
  return { deployment, client, db, ...outboxOn(db) }
}

describe.skipIf(installedServer('mongodb') === undefined)('the outbox on MongoDB, with faults of the servers', () => {
  test('I6, I8: a message that a fail-over undoes is never read, and the new primary continues the order', {
    timeout: TEST_MS,
  }, async () => {
    const { deployment, client, db, messages, addIn, commit, pendingIds } = await deploy('three')
    const [before, undone, after] = [rowOf('a'), rowOf('a'), rowOf('a')]
    await commit([before])
    const primary = await deployment.primary()
    const secondaries = deployment.nodes.filter((node) => node !== primary)
    const replicate = (mode: string) =>
      secondaries.map((node) => node.admin({ configureFailPoint: 'stopReplProducer', mode }))
    await Promise.all(replicate('alwaysOn'))
    const onlyPrimary = { writeConcern: { w: 1 } }
    await client.withSession((session) => session.withTransaction(() => addIn(session, [undone]), onlyPrimary))
    expect(await messages.countDocuments()).toBe(2)
    // A read may also wait for the majority.
    const seen = await outboxOn(db, 3_000)
      .pendingIds()
      .catch((error: unknown) => {
        expect(error).toMatchObject({ code: 'STORE_UNAVAILABLE' })
        return []
      })
    expect(seen).not.toContain(undone.id)

    await primary.kill()
    // A restart also drops the entries that a secondary has received and not stored.
    for (const node of secondaries) await node.kill()
    await Promise.all(secondaries.map((node) => node.restart()))
    await deployment.primary()
    await commit([after])
    expect(await pendingIds()).toEqual([before.id, after.id])
  })

  test('I8: a message is not read while the one before it is committed on another shard and only prepared on its own', {
    timeout: TEST_MS,
  }, async () => {
    const { deployment, client, db, messages, addIn, commit, pendingIds } = await deploy('sharded')
    const counters = await db.createCollection<{ _id: string; n: number }>('counters')
    await counters.insertOne({ _id: 'a', n: 0 })
    const shardOf = async (plan: Promise<Document>) =>
      (await plan)['queryPlanner'].winningPlan.shards[0].shardName as string
    const own = await shardOf(counters.find().explain('queryPlanner'))
    let lane = 0
    while ((await shardOf(messages.find({ lane }).explain('queryPlanner'))) === own) lane += 1
    const other = deployment.nodes[own === 'shard0' ? 1 : 0] as MongoNode
    const [earliest, first, second] = [rowOf('a', { lane }), rowOf('a', { lane }), rowOf('a', { lane })]
    await commit([earliest])

    const hang = { configureFailPoint: 'hangBeforeCommitingTxn' }
    const { count } = await other.admin({ ...hang, mode: 'alwaysOn' })
    const committing = client.withSession((session) =>
      session.withTransaction(async () => {
        await counters.updateOne({ _id: 'a' }, { $inc: { n: 1 } }, { session })
        await addIn(session, [first])
      }),
    )
    await other.admin({ waitForFailPoint: hang.configureFailPoint, timesEntered: count + 1, maxTimeMS: 60_000 })
    await until('the counter is committed', async () => (await counters.findOne())?.n === 1)
    const { _id, ...fields } = present(await messages.findOne())
    await messages.insertOne({ ...fields, id: second.id, seq: new Timestamp({ t: 0, i: 0 }) })
    const reading = pendingIds(lane)
    let hasAnswered = false
    void reading.finally(() => {
      hasAnswered = true
    })
    await until('the read waits or has answered', async () => {
      const { inprog } = await other.admin({ currentOp: 1, prepareReadConflicts: { $gt: 0 } })
      return hasAnswered || inprog.length > 0
    })
    await other.admin({ ...hang, mode: 'off' })
    await committing
    expect(await reading).toEqual([earliest.id, first.id, second.id])
  })
})
