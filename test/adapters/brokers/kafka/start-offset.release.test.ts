/** Where a consumer starts: `startAt`, offsets that Kafka has forgotten, and the page's take-over from another consumer. */
import { describe, test, vi } from 'vitest'
import type { KafkaTopicOptions } from '../../../../src/adapters/brokers/kafka/index.ts'
import type { Delivery } from '../../../../src/contracts/broker/contract.ts'
import { sharedKafka, withAdmin } from '../../../support/kafka.ts'
import { installedClients } from '../../../support/kafka-clients.ts'
import { pageCommands, runCommand } from '../../../support/kafka-commands.ts'
import { type KafkaScene, kafkaScene, numbered, upTo } from '../../../support/scenes/kafka.ts'

const clients = sharedKafka === undefined ? [] : installedClients()
const brokers = sharedKafka?.brokers ?? []
const [DESCRIBE = '', RESET = ''] = pageCommands('kafka-consumer-groups.sh')

async function readAll(scene: KafkaScene, startAt?: KafkaTopicOptions['startAt']): Promise<number[]> {
  const consumer = scene.consumer({ source: scene.source({ startAt }) })
  await consumer.start()
  await scene.hasNoLag()
  await consumer.stop()
  return await scene.numbers()
}

/** As after `offsets.retention.minutes`. */
const forgetOffsets = ({ plain, group }: KafkaScene) =>
  vi.waitFor(() => withAdmin(plain, (admin) => admin.deleteGroups([group])), { timeout: 60_000 })

describe.concurrent.for(clients)('Kafka with %s', (name) => {
  test('a consumer that starts now skips the old records, and none after a restart, a new partition or lost offsets', async (context) => {
    const scene = await kafkaScene(name, context, { partitions: 2 })
    const { topic } = scene
    // More than one fetch.
    const old = (n: number) =>
      numbered(-1 - n, { partition: 0, value: JSON.stringify({ n: -1, fill: 'x'.repeat(400) }) })
    for (const _ of upTo(5)) await scene.produce(upTo(1_000).map(old))
    context.expect(await readAll(scene, 'now')).toEqual([])

    // Its producer's clock is slow.
    await scene.produce([
      numbered(0, { partition: 0, timestamp: String(Date.now() - 3_600_000) }),
      numbered(1, { partition: 1 }),
    ])
    await withAdmin(scene.plain, (admin) => admin.createPartitions({ topicPartitions: [{ topic, count: 3 }] }))
    await vi.waitFor(() => scene.produce([numbered(2, { partition: 2 })]), { timeout: 60_000 })
    await forgetOffsets(scene)
    context.expect(await readAll(scene, 'now')).toEqual(upTo(3))

    await scene.produce([numbered(3, { partition: 0 })])
    context.expect(await readAll(scene, 'now')).toEqual(upTo(4))
    context.expect(await scene.skipped()).toBe(0)
  })

  test.for([
    { read: 4, deleted: 7, skipped: 3 },
    { read: 4, deleted: 10, skipped: 6 },
    { read: 0, deleted: 7, skipped: 7 },
    { read: 4, deleted: 4, skipped: 0 },
  ])(
    'a group reads $read of 10 records and loses its offsets, and $deleted are deleted: $skipped are listed, once',
    async ({ read, deleted, skipped }, context) => {
      const scene = await kafkaScene(name, context)
      const records = upTo(10).map((n) => numbered(n))
      if (read > 0) await scene.produce(records.slice(0, read))
      await readAll(scene)
      await scene.produce(records.slice(read))
      await forgetOffsets(scene)
      await scene.deleteBefore(deleted)
      context.expect(await readAll(scene)).toHaveLength(10 - skipped)
      context.expect(await scene.skipped()).toBe(skipped)
      const next = scene.consumer()
      await next.start()
      context.expect(next.health().warning).toBeUndefined()
    },
  )

  test('records that were deleted before the first start are no loss, but those of a partition added later are', async (context) => {
    const scene = await kafkaScene(name, context)
    const { topic } = scene
    await scene.produce(upTo(5).map((n) => numbered(n)))
    await scene.deleteBefore(3)
    context.expect([await readAll(scene), await scene.skipped()]).toEqual([[3, 4], 0])
    await withAdmin(scene.plain, (admin) => admin.createPartitions({ topicPartitions: [{ topic, count: 2 }] }))
    await vi.waitFor(() => scene.produce([5, 6, 7].map((n) => numbered(n, { partition: 1 }))), { timeout: 60_000 })
    await scene.deleteBefore(2, [1])
    context.expect([await readAll(scene), await scene.skipped()]).toEqual([[3, 4, 7], 2])
  })

  test('without a store for the copy, a group that has no offsets warns if records were deleted', async (context) => {
    const scene = await kafkaScene(name, context)
    const stateAtStart = async () => {
      const subscription = await scene.source().subscribe({ prefetch: 10, onDelivery() {} }, context.signal)
      const { state } = subscription
      await subscription.close()
      return state
    }
    await scene.produce(upTo(5).map((n) => numbered(n)))
    context.expect(await stateAtStart()).toEqual({ kind: 'open' })
    await scene.deleteBefore(3)
    context
      .expect(await stateAtStart())
      .toHaveProperty('warning', context.expect.stringMatching(/may have missed them/))
    await readAll(scene)
    context.expect(await stateAtStart()).toEqual({ kind: 'open' })
  })

  test('a consumer starts at a time, and an operator can still reset it to before that', async (context) => {
    const scene = await kafkaScene(name, context)
    const agoMs = (hours: number) => Date.now() - hours * 3_600_000
    await scene.produce([5, 4, 2, 1].map((hours, n) => numbered(n, { timestamp: String(agoMs(hours)) })))
    context.expect(await readAll(scene, new Date(agoMs(3)))).toEqual([2, 3])
    const reset = { groupId: scene.group, topic: scene.topic, partitions: [{ partition: 0, offset: '0' }] }
    await withAdmin(scene.plain, (admin) => admin.setOffsets(reset))
    context.expect(await readAll(scene, new Date(agoMs(3)))).toEqual(upTo(4))
  })

  test("a consumer that starts now skips old records whose producer's clock is ahead, also after lost offsets", async (context) => {
    const scene = await kafkaScene(name, context)
    await scene.produce([numbered(-1, { timestamp: String(Date.now() + 1_800_000) }), numbered(-2)])
    context.expect(await readAll(scene, 'now')).toEqual([])
    await scene.produce([numbered(0)])
    await forgetOffsets(scene)
    context.expect(await readAll(scene, 'now')).toEqual([0])
  })

  test('now is the call of start, also if the database delays the consumer', async (context) => {
    const scene = await kafkaScene(name, context)
    await scene.produce([numbered(-1)])
    const lock = await scene.pool.connect()
    await lock.query('begin; lock effectively_once.progress')
    const consumer = scene.consumer({ source: scene.source({ startAt: 'now' }) })
    const starting = consumer.start()
    await scene.until('it is starting', () => consumer.health().state !== 'idle')
    await scene.produce([numbered(0)])
    await lock.query('commit')
    lock.release()
    await starting
    await scene.hasNoLag()
    context.expect(await scene.numbers()).toEqual([0])
  })

  test('a group that gets startAt after it has lost its offsets skips nothing', async (context) => {
    const scene = await kafkaScene(name, context)
    await scene.produce([numbered(0)])
    await readAll(scene)
    await scene.produce([numbered(1)])
    await forgetOffsets(scene)
    context.expect(await readAll(scene, 'now')).toEqual([0, 1])
  })

  test('records that a reset has skipped are listed, and those of a consumer that left no copy are not', async (context) => {
    const scene = await kafkaScene(name, context)
    await readAll(scene)
    await scene.produce(upTo(2).map((n) => numbered(n)))
    // Without a store, like a process that is killed before it writes the copy.
    const deliveries: Delivery[] = []
    const options = { prefetch: 10, onDelivery: (delivery: Delivery) => void deliveries.push(delivery) }
    const subscription = await scene.source().subscribe(options, context.signal)
    await scene.until('both are delivered', () => deliveries.length === 2)
    subscription.ack(deliveries)
    await scene.hasNoLag()
    await subscription.close()
    await readAll(scene)
    context.expect(await scene.skipped()).toBe(0)

    await scene.produce([2, 3, 4].map((n) => numbered(n)))
    await runCommand(RESET, brokers, scene)
    context.expect([await readAll(scene), await scene.skipped()]).toEqual([[], 3])
  })

  test('a topic that is created again while its group is away is listed', async (context) => {
    const scene = await kafkaScene(name, context)
    await scene.produce(upTo(2).map((n) => numbered(n)))
    await readAll(scene)
    await withAdmin(scene.plain, (admin) => admin.deleteTopics({ topics: [scene.topic] }))
    await vi.waitFor(scene.create, { timeout: 60_000 })
    await readAll(scene)
    context.expect(await scene.skipped()).toBe(1)
  })

  test('the stored start does not count for a topic that is created again', async (context) => {
    const scene = await kafkaScene(name, context)
    await scene.produce(upTo(2).map((n) => numbered(-1 - n)))
    context.expect(await readAll(scene, 'now')).toEqual([])
    await withAdmin(scene.plain, (admin) => admin.deleteTopics({ topics: [scene.topic] }))
    await vi.waitFor(scene.create, { timeout: 60_000 })
    await scene.produce(upTo(3).map((n) => numbered(n)))
    context.expect(await readAll(scene, 'now')).toEqual(upTo(3))
  })

  test("the page's take-over applies the records that the old consumer has left, also after lost offsets", async (context) => {
    const scene = await kafkaScene(name, context)
    await scene.produce(upTo(5).map((n) => numbered(n)))
    const old = scene.plain.consumer({ groupId: scene.group, maxWaitTimeInMs: 100 })
    await old.subscribe({ topic: scene.topic, fromBeginning: true })
    await old.run({ eachMessage: async () => {} })
    await scene.hasNoLag()
    const stoppedAt = new Date()
    await old.disconnect()
    await scene.produce([numbered(5), numbered(6)])
    const described = await runCommand(DESCRIBE, brokers, scene)
    context.expect(described).toMatch(/has no active members/)
    context.expect(described).toMatch(/CURRENT-OFFSET.*\n\S+ +\S+ +0 +5 /)
    context.expect(await readAll(scene, stoppedAt)).toEqual([5, 6])
    await forgetOffsets(scene)
    context.expect(await readAll(scene, stoppedAt)).toEqual([5, 6])
  })

  test("the page's command sets the offsets for an old consumer that has kept none in Kafka", async (context) => {
    const scene = await kafkaScene(name, context, { partitions: 2 })
    await scene.produce(upTo(4).map((n) => numbered(n, { partition: n % 2 })))
    await runCommand(RESET, brokers, scene)
    await scene.produce([numbered(4)])
    context.expect(await readAll(scene)).toEqual([4])
  })
})
