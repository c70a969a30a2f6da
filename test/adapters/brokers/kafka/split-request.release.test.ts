/** librdkafka forms its own batches, by time and size, and sends the next one although Kafka has refused the one before. */
import { describe, type TestContext, test } from 'vitest'
import { kafka } from '../../../../src/adapters/brokers/kafka/index.ts'
import { sharedKafka } from '../../../support/kafka.ts'
import { clientOf } from '../../../support/kafka-clients.ts'
import { type KafkaScene, kafkaScene, overtaken, upTo } from '../../../support/scenes/kafka.ts'
import { installedServer } from '../../../support/services/installed.ts'

const isMissing = sharedKafka === undefined || installedServer('confluent') === undefined
const SMALL = { partitions: 1, config: { 'max.message.bytes': '65536' } }
const COMPACTED = { partitions: 1, config: { 'cleanup.policy': 'compact', 'min.compaction.lag.ms': '3600000' } }
const ALL = upTo(50)
const BAD = 25
const OTHERS = ALL.toSpliced(BAD, 1)

const keyed = (n: number, bytes = 0) => ({ orderingKey: `k${n % 7}`, payload: { n, text: 'x'.repeat(bytes) } })

/** Publishes in batches of at most ten records, until each message is applied or quarantined. */
async function deliver(scene: KafkaScene, strictOrder = false) {
  const native = { 'batch.num.messages': 10, 'linger.ms': 100 }
  const broker = kafka(clientOf('confluent', sharedKafka?.brokers ?? [], undefined, native), { topic: scene.topic })
  const { events } = await scene.relay({ broker, strictOrder, stopKeyOnQuarantine: false })
  const quarantined = () => events.filter(({ event }) => event === 'quarantined').length
  await scene.consumer().start()
  await scene.until('all have ended', async () => (await scene.applied()).length + quarantined() >= ALL.length)
  await scene.hasNoLag()
  return { applied: await scene.numbers(), overtaken: overtaken(await scene.applied()) }
}

async function withKeylessRecord(context: TestContext): Promise<KafkaScene> {
  const scene = await kafkaScene('confluent', context, COMPACTED)
  await scene.add(ALL.length, (n) => (n === BAD ? {} : keyed(n)))
  return scene
}

describe.skipIf(isMissing).concurrent("a request that Confluent's client splits", () => {
  test('I8: keeps its order around a record that is too large for the topic', async (context) => {
    const scene = await kafkaScene('confluent', context, SMALL)
    await scene.add(ALL.length, (n) => keyed(n, n === BAD ? 200_000 : 0))
    context.expect(await deliver(scene)).toEqual({ applied: OTHERS, overtaken: [] })
  })

  test('I8: keeps its order if records are only too large together', async (context) => {
    const scene = await kafkaScene('confluent', context, SMALL)
    await scene.add(ALL.length, (n) => keyed(n, n < BAD ? 20_000 : 0))
    context.expect(await deliver(scene)).toEqual({ applied: ALL, overtaken: [] })
  })

  test('loses no neighbour of a record that a compacted topic refuses', async (context) => {
    const { applied } = await deliver(await withKeylessRecord(context))
    context.expect(applied).toEqual(OTHERS)
  })

  test('I8: with strictOrder, keeps its order around a record that a compacted topic refuses', async (context) => {
    context.expect(await deliver(await withKeylessRecord(context), true)).toEqual({ applied: OTHERS, overtaken: [] })
  })
})
