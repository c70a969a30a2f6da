/** Faults of records and of consumers. ./claims.ts has a missing topic, a rebalance, a kill and a reset. */
import { once as eventOf } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { ConfigResourceTypes, PartitionAssigners } from 'kafkajs'
import { describe, type TestContext, test, vi } from 'vitest'
import { kafka, kafkaTopic } from '../../../../src/adapters/brokers/kafka/index.ts'
import type { Subscription } from '../../../../src/contracts/broker/contract.ts'
import { pause } from '../../../../src/shared/waiting.ts'
import { Latch } from '../../../support/http/latch.ts'
import { createTopic, kafkaClient, sharedKafka, withAdmin } from '../../../support/kafka.ts'
import { clientOf, installedClients } from '../../../support/kafka-clients.ts'
import { type KafkaScene, kafkaScene, numbered, overtaken, upTo } from '../../../support/scenes/kafka.ts'
import { apply, type Handled } from '../../../support/scenes/kafka-handler.ts'

const clients = sharedKafka === undefined ? [] : installedClients()

/** The adapter cannot ask a wrapped kafkajs for ids, as it cannot ask an old broker. */
function withoutTopicIds() {
  const client = kafkaClient({ brokers: sharedKafka?.brokers ?? [] })
  return Object.assign(client, { admin: client.admin.bind(client) })
}

/** Reads the topic to its end. */
async function warningsWithoutStore(scene: KafkaScene, { signal }: TestContext): Promise<string[]> {
  const warnings: string[] = []
  const subscribing: Promise<Subscription> = scene.source().subscribe(
    {
      prefetch: 10,
      onDelivery: (delivery) => void subscribing.then((subscription) => subscription.ack([delivery])),
      onSkipped: async (_, warning) => void warnings.push(warning),
    },
    signal,
  )
  const subscription = await subscribing
  await scene.hasNoLag()
  await subscription.close()
  return warnings
}

describe.concurrent.for(clients)('Kafka with %s', (name) => {
  test.for([
    ['recordBytesMax', 1_100_000],
    ['the topic', 200_000],
  ] as const)('of fifty messages, only the one that is too large for %s is quarantined', async ([, bytes], context) => {
    const scene = await kafkaScene(name, context, { partitions: 3, config: { 'max.message.bytes': '100000' } })
    await scene.add(50, (n) => (n === 25 ? { payload: { n, text: 'x'.repeat(bytes) } } : { orderingKey: `k${n % 7}` }))
    const relay = await scene.relay()
    await scene.consumer().start()
    await scene.hasApplied(49)
    await scene.until('the quarantine', () => relay.events.some(({ event }) => event === 'quarantined'))
    await scene.hasNoLag()
    context.expect(await scene.numbers()).toEqual(upTo(50).toSpliced(25, 1))
    context.expect(overtaken(await scene.applied())).toEqual([])
  })

  test('I15: a record that kills its process is quarantined, and no other record is', async (context) => {
    const scene = await kafkaScene(name, context)
    await scene.produce(upTo(400).map((n) => numbered(n)))
    const quarantined = async () =>
      (await scene.pool.query('select message_id from effectively_once.inbox_quarantine')).rows
    const isDone = async () => (await scene.applied()).length === 399 && (await quarantined()).length > 0
    for (let deaths = 0; !(await isDone()); deaths += 1) {
      context.expect(deaths).toBeLessThan(20)
      const { child } = await scene.process({ KILL_IN: '300' })
      await scene.until('a death, or the end', async () => child.signalCode !== null || (await isDone()))
    }
    context.expect(await quarantined()).toEqual([{ message_id: 'record-300' }])
    context.expect(await scene.numbers()).toEqual(upTo(400).toSpliced(300, 1))
  })

  test('a consumer that was frozen past its session applies nothing twice, and joins again', async (context) => {
    const scene = await kafkaScene(name, context, { partitions: 2 })
    const records = (from: number) => upTo(40).map((n) => numbered(from + n, { key: `k${n % 5}` }))
    await scene.produce(records(0))
    const frozen = await scene.process({ FREEZE_IN: '10' })
    await scene.until('the freeze', () => frozen.hasPrinted('frozen'))
    const other = scene.consumer()
    await other.start()
    await scene.until('the other consumer works', () => other.count('applied') > 0)
    frozen.child.kill('SIGCONT')
    await scene.hasApplied(40)
    await other.stop()
    await scene.produce(records(40))
    await scene.hasApplied(80)
    await scene.hasNoLag()
    context.expect(await scene.numbers()).toEqual(upTo(80))
    context.expect(overtaken(await scene.applied())).toEqual([])
  })

  test('a consumer stays in its group while its handlers take longer than the session', async (context) => {
    const scene = await kafkaScene(name, context)
    await scene.produce(upTo(20).map((n) => numbered(n)))
    const slow = new Latch()
    const handle = (handled: Handled) => slow.wait().then(() => apply(handled))
    const consumer = scene.consumer({ source: scene.source({ sessionTimeoutMs: 6_000 }), handle, concurrency: 1 })
    await consumer.start()
    await slow.reached
    await pause(15_000)
    slow.open()
    await scene.hasNoLag()
    context.expect([consumer.count('applied'), consumer.count('lost')]).toEqual([20, 0])
  })

  test('a topic that is deleted and created again is read from its start', async (context) => {
    const scene = await kafkaScene(name, context)
    await scene.add(20)
    await scene.relay()
    await scene.consumer().start()
    await scene.hasApplied(20)
    await scene.hasNoLag()
    await withAdmin(scene.plain, (admin) => admin.deleteTopics({ topics: [scene.topic] }))
    await vi.waitFor(scene.create, { timeout: 60_000 })
    await scene.add(5)
    await scene.hasApplied(25)
    context.expect(await scene.numbers()).toEqual(upTo(25))
  })

  test('a new topic that has outgrown the offset of a busy consumer is read from its start too', async (context) => {
    const scene = await kafkaScene(name, context)
    await scene.produce(upTo(40).map((n) => numbered(n)))
    const slow = new Latch()
    await scene.consumer({ prefetch: 20, handle: (handled) => slow.wait().then(() => apply(handled)) }).start()
    await slow.reached
    await withAdmin(scene.plain, (admin) => admin.deleteTopics({ topics: [scene.topic] }))
    await vi.waitFor(scene.create, { timeout: 60_000 })
    await scene.produce(upTo(60).map((n) => numbered(100 + n)))
    slow.open()
    const fresh = async () => (await scene.numbers()).filter((n) => n >= 100)
    await scene.until('all new records are applied', async () => (await fresh()).length >= 60)
    context.expect(await fresh()).toEqual(upTo(60).map((n) => 100 + n))
  })

  test('a new topic whose records carry old timestamps is listed, and a reset reads it', async (context) => {
    const scene = await kafkaScene(name, context)
    await scene.produce(upTo(40).map((n) => numbered(n)))
    const slow = new Latch()
    const consumer = scene.consumer({ prefetch: 20, handle: (handled) => slow.wait().then(() => apply(handled)) })
    await consumer.start()
    await slow.reached
    await withAdmin(scene.plain, (admin) => admin.deleteTopics({ topics: [scene.topic] }))
    await vi.waitFor(scene.create, { timeout: 60_000 })
    const timestamp = String(Date.now() - 3_600_000)
    await scene.produce(upTo(60).map((n) => numbered(100 + n, { timestamp })))
    slow.open()
    await scene.until('the entry', async () => (await scene.skipped()) > 0)
    await scene.hasNoLag()
    await consumer.stop()
    const reset = { groupId: scene.group, topic: scene.topic, earliest: true }
    await vi.waitFor(() => withAdmin(scene.plain, (admin) => admin.resetOffsets(reset)), { timeout: 60_000 })
    await scene.consumer().start()
    await scene.hasApplied(100)
    context.expect(await scene.numbers()).toEqual([...upTo(40), ...upTo(60).map((n) => 100 + n)])
  })

  test('an old offset that a killed consumer has committed to a new topic is listed at the next start', async (context) => {
    const scene = await kafkaScene(name, context)
    await scene.produce(upTo(4).map((n) => numbered(n)))
    const first = scene.consumer()
    await first.start()
    await scene.hasNoLag()
    await first.stop()
    await withAdmin(scene.plain, (admin) => admin.deleteTopics({ topics: [scene.topic] }))
    await vi.waitFor(scene.create, { timeout: 60_000 })
    await scene.produce(upTo(6).map((n) => numbered(100 + n)))
    const left = { groupId: scene.group, topic: scene.topic, partitions: [{ partition: 0, offset: '4' }] }
    await vi.waitFor(() => withAdmin(scene.plain, (admin) => admin.setOffsets(left)), { timeout: 60_000 })
    const next = scene.consumer()
    await next.start()
    context
      .expect([await scene.skipped(), next.health().warning])
      .toEqual([1, context.expect.stringContaining('reset the group')])
    await next.stop()
    const later = scene.consumer()
    await later.start()
    context.expect(later.health().warning).toBeUndefined()
  })

  test.for(name === 'kafkajs' ? ['id', 'since'] : ['id'])(
    'without a store, the %s in the commit of a killed consumer shows a new topic',
    async (field, context) => {
      const scene = await kafkaScene(name, context, field === 'id' ? {} : { client: withoutTopicIds() })
      const { topic, group: groupId, plain } = scene
      await scene.produce(upTo(4).map((n) => numbered(n)))
      const beforeDeletion = [await warningsWithoutStore(scene, context), await warningsWithoutStore(scene, context)]
      const [commits] = await withAdmin(plain, (admin) => admin.fetchOffsets({ groupId, topics: [topic] }))
      const { metadata = null } = commits?.partitions[0] ?? {}
      context.expect([beforeDeletion, metadata]).toEqual([[[], []], context.expect.stringContaining(` ${field}=`)])

      await withAdmin(plain, (admin) => admin.deleteTopics({ topics: [topic] }))
      await vi.waitFor(scene.create, { timeout: 60_000 })
      await scene.produce(upTo(6).map((n) => numbered(100 + n)))
      const killed = plain.consumer({ groupId })
      await killed.subscribe({ topics: [topic] })
      await killed.run({ autoCommit: false, eachBatch: async () => {} })
      await killed.commitOffsets([{ topic, partition: 0, offset: '5', metadata }])
      await killed.disconnect()
      context
        .expect([await warningsWithoutStore(scene, context), await warningsWithoutStore(scene, context)])
        .toEqual([[context.expect.stringContaining('reset the group')], []])
    },
  )

  if (name === 'kafkajs') {
    test.for([
      [30, 'Topic "[^"]+" was created again'],
      [60, 'may have been created again'],
    ] as const)(
      'without ids, a new topic that begins with %d old records does not pass for one of 40',
      async ([old, warning], context) => {
        const scene = await kafkaScene(name, context, { client: withoutTopicIds() })
        await scene.produce(upTo(40).map((n) => numbered(n)))
        const slow = new Latch()
        const consumer = scene.consumer({ prefetch: 20, handle: (handled) => slow.wait().then(() => apply(handled)) })
        await consumer.start()
        await slow.reached
        await withAdmin(scene.plain, (admin) => admin.deleteTopics({ topics: [scene.topic] }))
        await vi.waitFor(scene.create, { timeout: 60_000 })
        const timestamp = String(Date.now() - 3_600_000)
        await scene.produce(upTo(60).map((n) => numbered(100 + n, n < old ? { timestamp } : {})))
        slow.open()
        await scene.until('the entry', async () => (await scene.skipped()) > 0)
        context.expect(consumer.health().warning).toMatch(new RegExp(warning))
        context.expect(await scene.skipped()).toBe(1)
      },
    )

    test('without ids, an old backlog and deleted records that were read do not pass for a new topic', async (context) => {
      const scene = await kafkaScene(name, context, { client: withoutTopicIds() })
      const timestamp = String(Date.now() - 3_600_000)
      await scene.produce(upTo(4).map((n) => numbered(n, { timestamp })))
      const first = scene.consumer()
      await first.start()
      await scene.hasApplied(4)
      await scene.produce(upTo(4).map((n) => numbered(4 + n)))
      await scene.hasApplied(8)
      await scene.hasNoLag()
      const whileRunning = first.health().warning
      await first.stop()
      const read = { topic: scene.topic, partitions: [{ partition: 0, offset: '8' }] }
      await withAdmin(scene.plain, async (admin) => {
        // kafkajs deletes only in a topic whose metadata it has loaded.
        await admin.fetchTopicOffsets(scene.topic)
        await admin.deleteTopicRecords(read)
      })
      const next = scene.consumer()
      await next.start()
      const warnings = `${whileRunning} ${next.health().warning}`
      context.expect([warnings.includes('created again'), await scene.skipped()]).toEqual([false, 0])
    })
  }

  test('records that Kafka deleted before the group read them are a warning', async (context) => {
    const scene = await kafkaScene(name, context)
    await scene.produce(upTo(10).map((n) => numbered(n)))
    const at = (offset: string) => ({ topic: scene.topic, partitions: [{ partition: 0, offset }] })
    await withAdmin(scene.plain, async (admin) => {
      await admin.setOffsets({ groupId: scene.group, ...at('2') })
      await admin.deleteTopicRecords(at('6'))
    })
    const consumer = scene.consumer()
    await consumer.start()
    await scene.hasNoLag()
    context.expect(await scene.numbers()).toEqual([6, 7, 8, 9])
    context.expect(consumer.health().warning).toContain(`deleted offsets 2 to 5 of ${scene.topic}/0`)
  })

  test('records that Kafka deletes ahead of a running consumer are a warning', async (context) => {
    const scene = await kafkaScene(name, context)
    const slow = new Latch()
    const consumer = scene.consumer({
      prefetch: 1,
      concurrency: 1,
      handle: (handled) => slow.wait().then(() => apply(handled)),
    })
    await consumer.start()
    // More than either client fetches ahead.
    const large = (n: number) => numbered(n, { value: JSON.stringify({ n, fill: 'x'.repeat(400_000) }) })
    for (const n of upTo(80)) await scene.produce([large(n)])
    await slow.reached
    await withAdmin(scene.plain, async (admin) => {
      await admin.fetchTopicOffsets(scene.topic)
      await admin.deleteTopicRecords({ topic: scene.topic, partitions: [{ partition: 0, offset: '79' }] })
    })
    slow.open()
    await scene.until('the warning', () => consumer.health().warning !== undefined)
    await scene.hasNoLag()
    const read = (await scene.numbers()).length
    context.expect(consumer.health().warning).toContain(`deleted offsets ${read - 1} to 78 of ${scene.topic}/0`)
  })

  test('relay and consumer go on with the second address if the first is silent', async (context) => {
    const silent = createServer((socket) => socket.on('error', () => {}).unref()).unref()
    await eventOf(silent.listen(0, '127.0.0.1'), 'listening')
    context.onTestFinished(() => void silent.close())
    const brokers = [`127.0.0.1:${(silent.address() as AddressInfo).port}`, ...(sharedKafka?.brokers ?? [])]
    const scene = await kafkaScene(name, context, { client: clientOf(name, brokers) })
    await scene.add(3)
    await Promise.all([scene.relay(), scene.consumer().start()])
    await scene.hasApplied(3)
    context.expect(await scene.numbers()).toEqual(upTo(3))
  })

  test('a consumer that its group refuses names the cause', async (context) => {
    const scene = await kafkaScene(name, context)
    const other = scene.plain.consumer({
      groupId: scene.group,
      partitionAssigners: [
        (tools) => {
          const usual = PartitionAssigners.roundRobin(tools)
          return { ...usual, name: 'own', protocol: (wish) => ({ ...usual.protocol(wish), name: 'own' }) }
        },
      ],
    })
    context.onTestFinished(() => other.disconnect())
    await other.subscribe({ topics: [scene.topic] })
    await other.run({ eachBatch: async () => {} })
    const consumer = scene.consumer()
    const starting = consumer.start()
    await scene.until('the reason', () => /Kafka error 23/.test(consumer.health().reason ?? ''))
    await other.disconnect()
    await starting
  })

  test('a compacted topic is read across its gaps, also if a segment ends without records', async (context) => {
    const scene = await kafkaScene(name, context, { config: { 'segment.ms': '1' } })
    await scene.produce([numbered(100, { key: 'a' }), numbered(0, { key: 'b' }), numbered(1, { key: 'a' })])
    // The cleaner removes the aborted record and keeps its empty batch. The marker is in the next segment.
    const producer = scene.plain.producer({ transactionalId: scene.topic })
    await producer.connect()
    const transaction = await producer.transaction()
    await transaction.send({ topic: scene.topic, messages: [numbered(101, { key: 'c' })] })
    await transaction.abort()
    await producer.disconnect()
    await scene.until('the marker', async () => (await scene.source().depth?.(context.signal))?.lag === 5)
    const configEntries = [{ name: 'cleanup.policy', value: 'compact' }]
    const resources = [{ type: ConfigResourceTypes.TOPIC, name: scene.topic, configEntries }]
    await withAdmin(scene.plain, (admin) => admin.alterConfigs({ validateOnly: false, resources }))
    await scene.until('the compaction', async () => (await scene.offsetsInLog())[0] === 1)
    await scene.produce([numbered(2, { key: 'd' })])
    await scene.consumer().start()
    await scene.hasNoLag()
    context.expect(await scene.numbers()).toEqual([0, 1, 2])
  })

  test('a message without a key for a compacted topic is quarantined, and the others are sent', async (context) => {
    const scene = await kafkaScene(name, context, { config: { 'cleanup.policy': 'compact' } })
    await scene.add(5, (n) => (n === 2 ? {} : { orderingKey: `k${n}` }))
    const relay = await scene.relay()
    await scene.consumer().start()
    await scene.until('the quarantine', () => relay.events.some(({ event }) => event === 'quarantined'))
    await scene.hasApplied(4)
    context.expect(await scene.numbers()).toEqual([0, 1, 3, 4])
  })
})

test.skipIf(clients.length < 2)('kafkajs names a compression that it lacks, and skips no record', async (context) => {
  const scene = await kafkaScene('kafkajs', context)
  const zstd = clientOf('confluent', sharedKafka?.brokers ?? [], undefined, { 'compression.codec': 'zstd' })
  await scene.add(50)
  await scene.relay({ broker: kafka(zstd, { topic: scene.topic }) })
  const consumer = scene.consumer()
  await consumer.start()
  await scene.until('the reason', () => /ZSTD compression not implemented/.test(consumer.health().reason ?? ''))
  context.expect(scene.source().advise?.(consumer.health().reason ?? '')).toContain('CompressionCodecs')
  context.expect(await scene.committed()).toEqual([-1])
})

test.skipIf(clients.length === 0)(
  'kafkajs warns while the consumers of a group name different topics',
  async (context) => {
    const scene = await kafkaScene('kafkajs', context, { partitions: 2 })
    const source = kafkaTopic(scene.client, await createTopic({ partitions: 2 }), { group: scene.group })
    const leader = scene.consumer({ name: 'shipping', source })
    await leader.start()
    const consumer = scene.consumer()
    await consumer.start()
    context.expect(consumer.health().warning).toContain('name different topics')
    await leader.stop()
    await scene.until('the warning ends', () => consumer.health().warning === undefined)
  },
)

test.skipIf(clients.length === 0)(
  'a start that waits for a silent consumer names the group as its cause',
  async (context) => {
    const scene = await kafkaScene('kafkajs', context)
    await scene.produce([numbered(0)])
    const silent = scene.plain.consumer({ groupId: scene.group, sessionTimeout: 120_000 })
    const busy = new Latch()
    context.onTestFinished(() => {
      busy.open()
      return silent.disconnect()
    })
    await silent.subscribe({ topics: [scene.topic], fromBeginning: true })
    await silent.run({ autoCommit: false, eachBatch: () => busy.wait() })
    await busy.reached
    const consumer = scene.consumer()
    const starting = consumer.start()
    await scene.until('the reason', () => /^group .* waits for its members/.test(consumer.health().reason ?? ''))
    busy.open()
    await silent.disconnect()
    await starting
    context.expect(consumer.health().state).toBe('running')
  },
)
