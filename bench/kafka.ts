/**
 * Kafka: a private node, and kafkajs as an application uses it without this package.
 *
 * @module
 */

import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { type ConsumerRunConfig, type Message, Partitioners } from 'kafkajs'
import { KAFKA } from '../scripts/servers/programs.ts'
import { startKafka } from '../test/support/services/kafka.ts'
import { kafkaClient } from './adapters.ts'
import type { BenchBroker } from './broker.ts'
import { BATCH, BATCHES, CONCURRENCY, type Prepared } from './messages.ts'

const PARTITIONS = 6

export async function startBenchKafka(): Promise<BenchBroker> {
  const node = await startKafka()
  const url = `kafka://${node.brokers[0]}`
  const client = kafkaClient(url)
  const admin = client.admin()
  await admin.connect()
  const read = async (topic: string, run: ConsumerRunConfig) => {
    const consumer = client.consumer({ groupId: topic, maxWaitTimeInMs: 500 })
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run(run)
    return () => consumer.disconnect()
  }
  return {
    name: 'kafka',
    url,
    version: KAFKA,
    program: 'java',
    backlog: 1_000_000,
    async queue() {
      const topic = `bench.${randomBytes(6).toString('hex')}`
      await admin.createTopics({ topics: [{ topic, numPartitions: PARTITIONS }], waitForLeaders: false })
      while ((await admin.fetchTopicOffsets(topic).catch(() => undefined)) === undefined) await sleep(50)
      return topic
    },
    remove: (topic) => admin.deleteTopics({ topics: [topic] }),
    async publishAll(topic, prepared) {
      const producer = client.producer({ createPartitioner: Partitioners.DefaultPartitioner })
      await producer.connect()
      const createdAt = String(Date.now())
      const waiting: Promise<unknown>[] = []
      for (let from = 0; from < prepared.length; from += BATCH) {
        const messages = prepared.slice(from, from + BATCH).map((one) => recordOf(one, topic, createdAt))
        waiting.push(producer.send({ topic, messages, acks: -1 }))
        if (waiting.length >= BATCHES) await waiting.shift()
      }
      await Promise.all(waiting)
      await producer.disconnect()
    },
    async consumeAll(topic, count, work) {
      const startedAt = performance.now()
      let left = count
      const { promise: all, resolve: done } = Promise.withResolvers<void>()
      const stop = await read(topic, {
        async eachBatch({ batch: { messages } }) {
          const rest = messages.values()
          const worker = async () => {
            for (const { value } of rest) await work?.(value ?? Buffer.alloc(0))
          }
          if (work !== undefined) await Promise.all(Array.from({ length: CONCURRENCY }, worker))
          left -= messages.length
          if (left <= 0) done()
        },
      })
      await all
      const seconds = (performance.now() - startedAt) / 1_000
      await stop()
      return count / seconds
    },
    listen: (topic, arrived) => read(topic, { eachMessage: async () => arrived() }),
    async stop() {
      await admin.disconnect()
      await node.stop()
    },
  }
}

/** The record that a relay writes. Headers are most of the work of kafkajs, so both sides need the same ones. */
function recordOf({ id, key, body }: Prepared, topic: string, createdAt: string): Message {
  const headers = {
    'eo-id': id,
    'eo-topic': topic,
    'eo-created-at': createdAt,
    'content-type': 'application/json',
    'eo-ordering-key': key,
    'eo-kafka-topic': topic,
  }
  return { key, value: body, headers }
}
