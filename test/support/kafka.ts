/** Kafka for heavy and release tests: the run's node, clients, and topics of their own. */
import { randomBytes } from 'node:crypto'
import { type Admin, Kafka, type KafkaConfig, logLevel } from 'kafkajs'
import { inject, vi } from 'vitest'
import type { KafkaAddresses } from './services/kafka.ts'

/** The node starts only for a test file that has this name in it: `describe.skipIf(sharedKafka === undefined)`. */
export const sharedKafka: KafkaAddresses | undefined = inject('kafka')

/** A silent client of the run's node, unless `config` names other brokers. */
export function kafkaClient(config: Partial<KafkaConfig> = {}): Kafka {
  const brokers = config.brokers ?? sharedKafka?.brokers
  if (brokers === undefined) throw new Error('this test needs Kafka and must be skipped without')
  // The default of one second for connecting is too short for a busy machine.
  return new Kafka({ logLevel: logLevel.NOTHING, connectionTimeout: 30_000, ...config, brokers })
}

/** A name for a topic or a group that no other test uses. */
export const kafkaName = (what: string): string => `eo-test-${what}-${randomBytes(6).toString('hex')}`

export async function withAdmin<T>(client: Kafka, work: (admin: Admin) => Promise<T>): Promise<T> {
  const admin = client.admin()
  await admin.connect()
  try {
    return await work(admin)
  } finally {
    await admin.disconnect()
  }
}

export interface TopicOptions {
  readonly name?: string
  readonly partitions?: number
  /** Such as `{ 'retention.ms': '60000' }`. */
  readonly config?: Readonly<Record<string, string>>
}

/** Creates a topic, waits until its partitions answer, and returns its name. */
export function createTopic(options: TopicOptions = {}, client: Kafka = kafkaClient()): Promise<string> {
  const { name: topic = kafkaName('topic'), partitions: numPartitions = 1, config = {} } = options
  const configEntries = Object.entries(config).map(([name, value]) => ({ name, value }))
  return withAdmin(client, async (admin) => {
    // With KRaft a broker learns of the topic after the answer, and kafkajs's own wait fails on that.
    await admin.createTopics({
      topics: [{ topic, numPartitions, configEntries }],
      waitForLeaders: false,
      timeout: 60_000,
    })
    await vi.waitFor(() => admin.fetchTopicOffsets(topic), { timeout: 60_000 })
    return topic
  })
}
