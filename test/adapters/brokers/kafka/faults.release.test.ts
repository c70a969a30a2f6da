/** Faults of records and of consumers. ./claims.ts has a missing topic, a rebalance, a kill and a reset, and ./new-topic.release.test.ts a topic that is created again. */
import { once as eventOf } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { ConfigResourceTypes, PartitionAssigners } from 'kafkajs'
import { describe, test } from 'vitest'
import { kafka, kafkaTopic } from '../../../../src/adapters/brokers/kafka/index.ts'
import { pause } from '../../../../src/shared/waiting.ts'
import { Latch } from '../../../support/http/latch.ts'
import { createTopic, sharedKafka, withAdmin } from '../../../support/kafka.ts'
import { clientOf, installedClients } from '../../../support/kafka-clients.ts'
import { kafkaScene, numbered, overtaken, upTo } from '../../../support/scenes/kafka.ts'
import { apply, type Handled } from '../../../support/scenes/kafka-handler.ts'

const clients = sharedKafka === undefined ? [] : installedClients()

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
