/** The looks at a topic whose broker has no ids. The tests make each look themselves, so no client notices the new topic before. */
import { describe, type TestContext, test } from 'vitest'
import { formatMetadata } from '../../../../src/adapters/brokers/kafka/commit-metadata.ts'
import { confluentDialect } from '../../../../src/adapters/brokers/kafka/confluent.ts'
import { kafkajsDialect } from '../../../../src/adapters/brokers/kafka/kafkajs.ts'
import { LostRecords } from '../../../../src/adapters/brokers/kafka/lost-records.ts'
import type { SourceSettings } from '../../../../src/adapters/brokers/kafka/options.ts'
import { PartitionEnds } from '../../../../src/adapters/brokers/kafka/partition-ends.ts'
import { sharedKafka } from '../../../support/kafka.ts'
import { type ClientName, installedClients } from '../../../support/kafka-clients.ts'
import { kafkaScene, numbered, upTo } from '../../../support/scenes/kafka.ts'

const clients = sharedKafka === undefined ? [] : installedClients()
const HOUR_MS = 3_600_000
const MAYBE = /may have been created again/

/** Times of `count` records, a millisecond apart. */
const from = (firstMs: number, count: number) => upTo(count).map((n) => firstMs + n)

async function watchedTopic(name: ClientName, context: TestContext) {
  const scene = await kafkaScene(name, context, { partitions: 2 })
  const { topic, group, client } = scene
  const { signal } = context
  const settings: SourceSettings = {
    dialect: name === 'kafkajs' ? kafkajsDialect(client) : confluentDialect(client),
    name: topic,
    topics: [topic],
    group,
    startAt: undefined,
    idFromOffset: false,
    sessionTimeoutMs: 30_000,
    topicRetentionMs: undefined,
    rights: { areInDoubt: false },
  }
  const read = { topic, partition: 1 }
  let ends = new PartitionEnds(settings)
  return {
    createAgain: () => scene.createAgain(),
    deleteBefore: (offset: number) => scene.deleteBefore(offset, [read.partition]),

    /** Adds records with these timestamps, and returns the reports of the next look. */
    async lookAfter(times: readonly number[]): Promise<string[]> {
      const timestamps = times.map(String)
      await scene.produce(timestamps.map((timestamp, n) => numbered(n, { timestamp, partition: read.partition })))
      const messages = timestamps.map((timestamp) => ({ key: null, value: null, offset: '0', timestamp }))
      const reports: string[] = []
      const session = { signal, lose() {}, block() {}, warn() {} }
      const lostRecords = new LostRecords(group, session, (_, warning) => void reports.push(warning))
      await scene.until('Kafka answers the look', () => {
        ends.fetched({ ...read, messages })
        return ends.compare([topic], lostRecords, signal)
      })
      return reports
    },

    /** As a consumer that starts at the last one's commit. */
    restartAt(offset: number): void {
      const metadata = formatMetadata({ end: ends.of(read) })
      ends = new PartitionEnds(settings)
      ends.learn([{ ...read, part: `${topic}/${read.partition}`, offset, low: 0, high: offset, metadata }])
    },
  }
}

describe.concurrent.for(clients)('without topic ids, with %s', (name) => {
  test('old timestamps in the same topic are not reported, in any order and after a restart', async (context) => {
    const topic = await watchedTopic(name, context)
    const oldMs = Date.now() - HOUR_MS
    const reports = [
      await topic.lookAfter(from(oldMs, 4)),
      await topic.lookAfter(from(oldMs + 10, 4)),
      await topic.lookAfter(from(oldMs - HOUR_MS, 4)),
      await topic.lookAfter(from(oldMs - 2 * HOUR_MS, 4)),
    ]
    topic.restartAt(16)
    reports.push(await topic.lookAfter(from(oldMs + 20, 4)))
    context.expect(reports.flat()).toEqual([])
  })

  test.for([
    ['more old records', (nowMs: number) => from(nowMs - HOUR_MS, 6)],
    ['as many old records', (nowMs: number) => from(nowMs - HOUR_MS, 4)],
    ['more records that are seconds old', (nowMs: number) => from(nowMs - 10_000, 6)],
  ] as const)('a new topic with %s is reported once, by the same consumer or the next', async ([, times], context) => {
    for (const restarts of [false, true]) {
      const topic = await watchedTopic(name, context)
      const nowMs = Date.now()
      context.expect(await topic.lookAfter(from(nowMs - 1_000, 4))).toEqual([])
      await topic.createAgain()
      if (restarts) topic.restartAt(4)
      context.expect(await topic.lookAfter(times(nowMs))).toEqual([context.expect.stringMatching(MAYBE)])
      context.expect(await topic.lookAfter([Date.now()])).toEqual([])
    }
  })

  test('each new topic of a producer that always sets old timestamps is reported', async (context) => {
    const topic = await watchedTopic(name, context)
    await topic.lookAfter(from(Date.now() - HOUR_MS, 4))
    for (const count of [6, 8]) {
      await topic.createAgain()
      const reports = await topic.lookAfter(from(Date.now() - HOUR_MS, count))
      context.expect(reports).toEqual([context.expect.stringMatching(MAYBE)])
    }
  })

  test('one old timestamp for all records does not prove that the topic is the same', async (context) => {
    const topic = await watchedTopic(name, context)
    const oldMs = Date.now() - HOUR_MS
    await topic.lookAfter(upTo(4).map(() => oldMs))
    for (const count of [6, 8]) {
      await topic.createAgain()
      const reports = await topic.lookAfter(upTo(count).map(() => oldMs))
      context.expect(reports).toEqual([context.expect.stringMatching(MAYBE)])
    }
  })

  test('a known record that retention has deleted is not reported', async (context) => {
    const topic = await watchedTopic(name, context)
    await topic.lookAfter(from(Date.now() - HOUR_MS, 4))
    await topic.deleteBefore(4)
    context.expect(await topic.lookAfter([Date.now()])).toEqual([])
  })
})
