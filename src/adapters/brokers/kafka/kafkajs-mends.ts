/**
 * Mends: faults of kafkajs 2.2.4 that no option avoids. This is the only file that uses its private members. It changes only
 * the connections of our own consumer, never the user's `Kafka` object.
 *
 * @module
 */

import { pause } from '../../../shared/waiting.ts'
import { codeOf } from './trouble.ts'

interface Cluster {
  committedOffsetsByGroup: Map<string, unknown>
  findBroker(options: unknown): Promise<Node>
  refreshMetadata(): Promise<void>
}

interface Node {
  fetch(request: unknown): Promise<{ readonly responses: readonly { readonly partitions: readonly Fetched[] }[] }>
}

export interface Fetched {
  abortedTransactions?: readonly { readonly producerId: string; readonly firstOffset: string }[] | null
  readonly messages: readonly FetchedRecord[]
}

interface FetchedRecord {
  readonly offset: string
  readonly key: Buffer | null
  isControlRecord: boolean
  readonly batchContext: { readonly producerId: string; readonly inTransaction: boolean }
}

/** LEADER_NOT_AVAILABLE, NOT_LEADER_OR_FOLLOWER, FENCED_LEADER_EPOCH and UNKNOWN_LEADER_EPOCH. */
const LEADER_MOVED: ReadonlySet<number | undefined> = new Set([5, 6, 74, 75])
const LEADER_PAUSE_MS = 100
/** The type in the key of a control record, after two bytes of version. */
const ABORT = 0

/** A view of the client whose consumers are mended; the client itself if it has other private members. */
export function mended<Client extends object>(client: Client): Client {
  const name = Object.getOwnPropertySymbols(client).find((one) => one.description === 'private:Kafka:createCluster')
  if (name === undefined) return client
  const create = Reflect.get(client, name) as (options: unknown) => Cluster
  return Object.create(client, { [name]: { value: (options: unknown) => mendCluster(create(options)) } }) as Client
}

function mendCluster(cluster: Cluster): Cluster {
  // Consumers of one group and one `Kafka` object share this map. Each empties it when it joins, which crashes the others.
  cluster.committedOffsetsByGroup = new Map()
  const nodes = new WeakSet<Node>()
  const findBroker = cluster.findBroker.bind(cluster)
  cluster.findBroker = async (options) => {
    const node = await findBroker(options)
    if (!nodes.has(node)) mendFetch(node, cluster)
    nodes.add(node)
    return node
  }
  return cluster
}

function mendFetch(node: Node, cluster: Cluster): void {
  const fetch = node.fetch.bind(node)
  node.fetch = async (request) => {
    try {
      const answer = await fetch(request)
      for (const { partitions } of answer.responses) partitions.forEach(hideAborted)
      return answer
    } catch (error) {
      // kafkajs would rebalance the whole group for each partition that gets another leader.
      if (!LEADER_MOVED.has(codeOf(error))) throw error
      await pause(LEADER_PAUSE_MS)
      await cluster.refreshMetadata()
      return { responses: [] }
    }
  }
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
