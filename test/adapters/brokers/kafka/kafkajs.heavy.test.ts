import { CompressionTypes } from 'kafkajs'
import { describe, test } from 'vitest'
import { kafka } from '../../../../src/adapters/brokers/kafka/index.ts'
import { sharedKafka } from '../../../support/kafka.ts'
import { kafkaScene, numbered, upTo } from '../../../support/scenes/kafka.ts'
import { expectOneTrace, ONE_TRACE } from '../../otel/through-broker.ts'
import { kafkaClaims } from './claims.ts'

describe.skipIf(sharedKafka === undefined).concurrent('Kafka with kafkajs', () => {
  if (sharedKafka !== undefined) kafkaClaims('kafkajs', sharedKafka)

  test('two consumers of one Kafka object share a group, also if one gets no partition', async (context) => {
    const scene = await kafkaScene('kafkajs', context)
    const consumers = upTo(2).map(() => scene.consumer({ source: scene.source({ sessionTimeoutMs: 8_000 }) }))
    for (const consumer of consumers) await consumer.start()
    await scene.produce(
      upTo(3).map((n) => numbered(n)),
      CompressionTypes.GZIP,
    )
    await scene.hasNoLag()
    context.expect(await scene.numbers()).toEqual(upTo(3))
    context.expect(JSON.stringify(consumers.map(({ events }) => events))).not.toContain('Cannot read properties')
  })

  test('a topic that keeps records longer than the horizon assumes is a warning, until topicRetentionMs is set', async (context) => {
    const scene = await kafkaScene('kafkajs', context, { config: { 'retention.ms': String(30 * 86_400_000) } })
    const warningOf = async (topicRetentionMs?: number) => {
      const consumer = scene.consumer({ source: scene.source({ topicRetentionMs }) })
      await consumer.start()
      await consumer.stop()
      return consumer.health().warning
    }
    context.expect(await warningOf()).toMatch(/keeps records for .*30 days.*topicRetentionMs/)
    context.expect(await warningOf(86_400_000)).toBeUndefined()
  })
})

test.skipIf(sharedKafka === undefined)(ONE_TRACE, async (context) => {
  const scene = await kafkaScene('kafkajs', context)
  await expectOneTrace(scene.once, { broker: kafka(scene.client, { topic: scene.topic }), source: scene.source() })
})
