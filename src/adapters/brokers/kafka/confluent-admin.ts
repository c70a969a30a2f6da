/**
 * The admin of Confluent's client, without two calls that end the process with a segmentation fault: `describeGroups` does if the
 * group's coordinator fails to answer, and `fetchOffsets` if the coordinator has moved.
 *
 * @see https://github.com/confluentinc/confluent-kafka-javascript/issues/374
 * @module
 */

import type { Admin, Connectable, NativeClient, TopicPartition } from './client.ts'
import { type CommitReader, commitsOf } from './confluent-native.ts'
import { Calls } from './confluent-threads.ts'

interface ConfluentAdmin extends Connectable {
  fetchTopicMetadata(asked: object): Promise<Topic[] | { topics: Topic[] }>
  fetchTopicOffsets(topic: string, options: object): ReturnType<Admin['fetchTopicOffsets']>
  fetchTopicOffsetsByTimestamp(
    topic: string,
    ms: number,
    options: object,
  ): ReturnType<Admin['fetchTopicOffsetsByTimestamp']>
  listGroups(options: object): Promise<{ groups: { groupId: string; state: number }[] }>
}

interface Topic {
  readonly name: string
  readonly topicId?: { readonly leastSignificantBits: bigint } | undefined
  readonly partitions: readonly { readonly partitionId: number }[]
  readonly authorizedOperations?: readonly number[] | undefined
}

/** Asks a connected consumer for the offsets of its group. That saves a connection, which loads the metadata of all topics. */
export type AskConsumer = (partitions: readonly TopicPartition[]) => ReturnType<typeof commitsOf>

type Client = NativeClient<Connectable & CommitReader>

/** The link tries again, and shows the error in the meantime. */
export const CONNECT_ONCE: object = { kafkaJS: { retry: { retries: 0 } } }
/** librdkafka's state of a group without consumers. */
const EMPTY = 5
/** Kafka's operations of ACLs. */
const READ = 3
const DESCRIBE = 8
/** As for the admin's own requests. */
const ANSWER_MS = 5_000

/** Its `connect` and `disconnect` use no thread of the pool. The client writes into the options that it gets. */
export function adminOf(
  client: Client,
  consumers: ReadonlySet<AskConsumer>,
  options: object,
  signal: AbortSignal | undefined,
): Admin {
  const admin = client.admin({}) as Connectable as ConfluentAdmin
  const calls = new Calls(client)
  const run = <Result>(call: () => Promise<Result>) => calls.run(call, signal)
  const topicsOf = async (asked: object) => {
    const found = await run(() => admin.fetchTopicMetadata(asked))
    return Array.isArray(found) ? found : found.topics
  }
  return {
    connect: () => admin.connect(),
    disconnect: () => calls.close(() => admin.disconnect()),
    fetchTopicMetadata: topicsOf,
    async refusesReads(topic) {
      const [found] = await topicsOf({ topics: [topic], includeAuthorizedOperations: true })
      const allowed = found?.authorizedOperations ?? []
      // A broker that describes the topic without naming that right does not report rights.
      return allowed.includes(DESCRIBE) && !allowed.includes(READ)
    },
    topicId: async (topic) => (await topicsOf({ topics: [topic] }))[0]?.topicId?.leastSignificantBits,
    fetchTopicOffsets: (topic) => run(() => admin.fetchTopicOffsets(topic, { ...options })),
    fetchTopicOffsetsByTimestamp: (topic, ms) =>
      run(() => admin.fetchTopicOffsetsByTimestamp(topic, ms, { ...options })),
    async fetchOffsets({ groupId, topics }) {
      const asked = (await topicsOf({ topics })).flatMap(({ name, partitions }) =>
        partitions.map(({ partitionId }) => ({ topic: name, partition: partitionId })),
      )
      const [consumer] = consumers
      const commits = await (consumer?.(asked) ?? run(() => askAsConsumer(client, groupId, asked)))
      return topics.map((topic) => ({ topic, partitions: commits.filter((one) => one.topic === topic) }))
    },
    async describeGroups(asked) {
      const { groups } = await run(() => admin.listGroups({ matchConsumerGroupStates: [EMPTY] }))
      const empty = groups.filter(({ groupId, state }) => state === EMPTY && asked.includes(groupId))
      return { groups: empty.map(() => ({ members: [] })) }
    },
  }
}

/** A consumer that subscribes to nothing does not join its group. */
async function askAsConsumer(client: Client, group: string, asked: readonly TopicPartition[]) {
  const consumer = client.consumer({
    ...CONNECT_ONCE,
    'group.id': group,
    'group.protocol': 'classic',
    'enable.auto.commit': false,
  })
  await consumer.connect()
  try {
    return await commitsOf(consumer, asked, ANSWER_MS)
  } finally {
    await consumer.disconnect()
  }
}
