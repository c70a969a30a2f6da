/**
 * Workarounds for faults of kafkajs 2.2.4 that no option avoids. Only this file and those that it imports use its private members. It
 * changes only the connections of our own clients, never the user's `Kafka` object.
 *
 * @module
 */

import { pause } from '../../../shared/waiting.ts'
import type { Admin, Membership, TopicPartition } from './client.ts'
import { type AskedNode, topicIdFrom } from './kafkajs-topic-id.ts'
import { avoidSilentAddresses, type Seeded } from './kafkajs-unresponsive-brokers.ts'
import { CODES, codeOf } from './warnings.ts'

interface Cluster extends Seeded {
  committedOffsetsByGroup: Map<string, unknown>
  isolationLevel: number
  readonly brokerPool: { findConnectedBroker(): Promise<AskedNode> }
  findBroker(options: unknown): Promise<Node>
  metadata(asked: { topics: string[] }): Promise<{ readonly topicMetadata: readonly TopicMetadata[] }>
  refreshMetadata(): Promise<void>
  fetchTopicsOffset(topics: object[]): Promise<{ readonly partitions: readonly { readonly offset: string }[] }[]>
}

interface TopicMetadata {
  readonly partitionMetadata: readonly { readonly partitionId: number; readonly leader: number }[]
}

interface Node {
  readonly connectionPool: { send(exchange: { readonly response: Decoder }): Promise<unknown> }
  fetch(request: FetchRequest): Promise<FetchedAnswer>
}

interface Decoder {
  decode(bytes: Buffer): Promise<unknown>
}

interface FetchRequest {
  readonly maxWaitTime?: number
  readonly topics: readonly { readonly topic: string; readonly partitions: readonly Wanted[] }[]
}

interface Wanted {
  readonly partition: number
  readonly fetchOffset: string
  readonly maxBytes: number
}

interface FetchedAnswer {
  readonly responses: readonly FetchedTopic[]
}

interface FetchedTopic {
  readonly topicName: string
  readonly partitions: readonly (Fetched & { readonly partition: number; readonly lastStableOffset: string })[]
}

export interface Fetched {
  abortedTransactions?: readonly { readonly producerId: string; readonly firstOffset: string }[] | null
  readonly messages: FetchedRecord[]
}

interface FetchedRecord {
  readonly offset: string
  readonly key: Buffer | null
  isControlRecord: boolean
  readonly batchContext: { readonly producerId: string; readonly inTransaction: boolean }
}

/** kafkajs 1 has no pools of connections. */
const CLUSTER_MEMBERS = [
  'committedOffsetsByGroup',
  'findBroker',
  'refreshMetadata',
  'fetchTopicsOffset',
  'connectionPoolBuilder',
]
const READ_UNCOMMITTED = 0
const READ_COMMITTED = 1
/** LEADER_NOT_AVAILABLE, NOT_LEADER_OR_FOLLOWER, FENCED_LEADER_EPOCH and UNKNOWN_LEADER_EPOCH. */
const LEADER_MOVED: ReadonlySet<number | undefined> = new Set([5, 6, 74, 75])
const LEADER_PAUSE_MS = 100
/** The type in the key of a control record, after two bytes of version. */
const ABORT = 0
/** A partition also gets no records if others have filled the answer, so most probes find nothing. */
const PROBE_PAUSE_MS = 1_000
/** A batch without records: base offset (8 bytes), length (4), ..., distance of the last offset at 23, ..., count (4). */
const EMPTY_BATCH_BYTES = 61

/** A wrapped client, or one of another major version, gives a consumer that is not patched. */
export function patchedConsumer<Consumer>(
  client: { consumer(config: object): Consumer },
  config: object,
  deleted: Membership['deleted'],
): { readonly consumer: Consumer; readonly isPatched: boolean } {
  let isPatched = false
  const patch = (cluster: Cluster) => {
    isPatched = true
    mendCluster(cluster, deleted)
  }
  const consumer = withClusters(client, patch).consumer(config)
  return { consumer, isPatched }
}

export function patchedProducer<Producer>(client: { producer(config: object): Producer }, config: object): Producer {
  return withClusters(client, () => {}).producer(config)
}

/** By default the end of a partition is the start of its first open transaction, so the records after that would be no lag. */
export function patchedAdmin(client: { admin(config: object): Admin }, config: object, isStable: boolean): Admin {
  const added: Pick<Admin, 'refusesReads' | 'topicId'> = {}
  const patch = (cluster: Cluster) => {
    added.refusesReads = (topic) => refusesReads(cluster, topic)
    added.topicId = async (topic) => await topicIdFrom(await cluster.brokerPool.findConnectedBroker(), topic)
    cluster.isolationLevel = isStable ? READ_COMMITTED : READ_UNCOMMITTED
  }
  return Object.assign(withClusters(client, patch).admin(config), added)
}

/** kafkajs cannot ask for rights, and the error of a fetch names no topic. So this fetches from the one topic alone. */
async function refusesReads(cluster: Cluster, topic: string): Promise<boolean> {
  const { topicMetadata } = await cluster.metadata({ topics: [topic] })
  const withLeader = topicMetadata[0]?.partitionMetadata.find(({ leader }) => leader >= 0)
  if (withLeader === undefined) return false
  const node = await cluster.findBroker({ nodeId: withLeader.leader })
  const partitions = [{ partition: withLeader.partitionId, fetchOffset: '0', maxBytes: 1 }]
  return await node.fetch({ maxWaitTime: 0, topics: [{ topic, partitions }] }).then(
    () => false,
    (error: unknown) => codeOf(error) === CODES.topicForbidden,
  )
}

/** A view of the client that patches each cluster that it makes. */
function withClusters<Client extends object>(client: Client, patch: (cluster: Cluster) => void): Client {
  const name = Object.getOwnPropertySymbols(client).find((one) => one.description === 'private:Kafka:createCluster')
  if (name === undefined) return client
  const value = (options: unknown) => {
    const cluster = (Reflect.get(client, name) as (options: unknown) => Cluster)(options)
    if (!CLUSTER_MEMBERS.every((member) => member in cluster)) return cluster
    avoidSilentAddresses(cluster, client)
    patch(cluster)
    return cluster
  }
  return Object.create(client, { [name]: { value } }) as Client
}

function mendCluster(cluster: Cluster, deleted: Membership['deleted']): void {
  // Consumers of one group and one `Kafka` object share this map. Each empties it when it joins, which crashes the others.
  cluster.committedOffsetsByGroup = new Map()
  const nodes = new WeakSet<Node>()
  const findBroker = cluster.findBroker.bind(cluster)
  cluster.findBroker = async (options) => {
    const node = await findBroker(options)
    if (!nodes.has(node)) mendFetch(node, cluster, deleted)
    nodes.add(node)
    return node
  }
}

function mendFetch(node: Node, cluster: Cluster, deleted: Membership['deleted']): void {
  const fetch = node.fetch.bind(node)
  let probeAt = 0
  node.fetch = async (request) => {
    try {
      const answer = await fetch(request)
      for (const { partitions } of answer.responses) partitions.forEach(hideAborted)
      if (performance.now() >= probeAt) {
        await passEmptyBatches(node, request, answer.responses)
        probeAt = performance.now() + PROBE_PAUSE_MS
      }
      return answer
    } catch (error) {
      if (codeOf(error) === CODES.outOfRange) await reportDeleted(cluster, request, error as TopicPartition, deleted)
      // kafkajs would rebalance the whole group for each partition that gets another leader.
      if (!LEADER_MOVED.has(codeOf(error))) throw error
      await pause(LEADER_PAUSE_MS)
      await cluster.refreshMetadata()
      return { responses: [] }
    }
  }
}

/** After this error kafkajs erases the group's offset, and only logs that. */
async function reportDeleted(
  cluster: Cluster,
  request: FetchRequest,
  { topic, partition }: TopicPartition,
  deleted: Membership['deleted'],
): Promise<void> {
  const wanted = request.topics
    .find((one) => one.topic === topic)
    ?.partitions.find((one) => one.partition === partition)
  if (wanted === undefined) return
  const [oldest] = await cluster.fetchTopicsOffset([{ topic, partitions: [{ partition }], fromBeginning: true }])
  await deleted({ topic, partition, offset: wanted.fetchOffset }, Number(oldest?.partitions[0]?.offset ?? 0))
}

/**
 * kafkajs delivers aborted records if transactions overlap, because it expects their list in the order of their starts. It also
 * takes a user's key of four zero bytes for the end of a transaction. It skips control records, so aborted ones become such.
 */
export function hideAborted(fetched: Fetched): void {
  const later = (fetched.abortedTransactions ?? []).toSorted((a, b) => Number(b.firstOffset) - Number(a.firstOffset))
  if (later.length === 0) return
  fetched.abortedTransactions = []
  const aborting = new Set<string>()
  for (const record of fetched.messages) {
    for (let next = later.at(-1); next && Number(next.firstOffset) <= Number(record.offset); next = later.at(-1)) {
      aborting.add(next.producerId)
      later.pop()
    }
    const { producerId, inTransaction } = record.batchContext
    if (!record.isControlRecord) record.isControlRecord = inTransaction && aborting.has(producerId)
    else if (record.key?.readInt16BE(2) === ABORT) aborting.delete(producerId)
  }
}

/**
 * Compaction can leave a batch without records at the end of a segment. kafkajs does not see it, and asks for the same offset
 * for ever. A control record in its place moves it on.
 */
async function passEmptyBatches(node: Node, request: FetchRequest, topics: readonly FetchedTopic[]): Promise<void> {
  for (const { topicName: topic, partitions } of topics) {
    const asked = request.topics.find((one) => one.topic === topic)?.partitions ?? []
    for (const { partition, messages, lastStableOffset } of partitions) {
      const wanted = messages.length === 0 ? asked.find((one) => one.partition === partition) : undefined
      if (wanted === undefined || !(Number(wanted.fetchOffset) < Number(lastStableOffset))) continue
      // Kafka answers a request for one byte with exactly one batch.
      const bytes = await rawFetch(node, { ...request, topics: [{ topic, partitions: [{ ...wanted, maxBytes: 1 }] }] })
      const offset = endOfEmptyBatch(bytes)
      if (offset === undefined) continue
      messages.push({
        offset,
        key: null,
        isControlRecord: true,
        batchContext: { producerId: '', inTransaction: false },
      })
    }
  }
}

async function rawFetch(node: Node, request: FetchRequest): Promise<Buffer> {
  let raw: Buffer = Buffer.alloc(0)
  const send: Node['connectionPool']['send'] = ({ response, ...rest }) => {
    const decode = (bytes: Buffer) => {
      raw = bytes
      return response.decode(bytes)
    }
    return node.connectionPool.send({ ...rest, response: { ...response, decode } })
  }
  const { fetch } = Object.getPrototypeOf(node) as {
    fetch: (this: unknown, request: FetchRequest) => Promise<FetchedAnswer>
  }
  const connectionPool = Object.create(node.connectionPool, { send: { value: send } }) as unknown
  const view = Object.create(node, { connectionPool: { value: connectionPool } }) as Node
  const { responses } = await fetch.call(view, request)
  return responses[0]?.partitions[0]?.messages.length === 0 ? raw : Buffer.alloc(0)
}

/** The answer ends with the size of the partition's batches, and the batches. */
function endOfEmptyBatch(answer: Buffer): string | undefined {
  const at = answer.length - EMPTY_BATCH_BYTES
  const isEmptyBatch =
    at >= 4 &&
    answer.readInt32BE(at - 4) === EMPTY_BATCH_BYTES &&
    answer.readInt32BE(at + 8) === EMPTY_BATCH_BYTES - 12 &&
    answer.readInt32BE(answer.length - 4) === 0
  return isEmptyBatch ? String(answer.readBigInt64BE(at) + BigInt(answer.readInt32BE(at + 23))) : undefined
}
