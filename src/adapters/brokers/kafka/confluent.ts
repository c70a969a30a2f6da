/**
 * The dialect of `KafkaJS` in Confluent's client, which is librdkafka.
 *
 * @module
 */

import { Gate } from '../../../contracts/broker/gate.ts'
import { bounded, pause } from '../../../shared/waiting.ts'
import {
  type Batch,
  type Connectable,
  type Dialect,
  FETCH_WAIT_MS,
  heartbeatMs,
  type KafkaClient,
  METADATA_AGE_MS,
  type Member,
  type Membership,
  type NativeClient,
  type Position,
  type TopicPartition,
} from './client.ts'
import { kafkaReason } from './trouble.ts'

interface ConfluentConsumer extends Connectable {
  subscribe(options: object): Promise<void>
  run(options: { eachBatch(payload: { readonly batch: Batch }): Promise<void> }): Promise<void>
  commitOffsets(positions: Position[]): Promise<void>
  committed(partitions: TopicPartition[], timeoutMs: number): Promise<unknown>
  _getInternalClient?(): { consume?(count: number, done: (error: unknown, records: unknown) => void): void } | null
}

/** librdkafka's ERR__ASSIGN_PARTITIONS. */
const ASSIGN = -175
/** The client takes part in a rebalance only between batches, so a member without room holds up its group. */
const TAKE_MS_MAX = 300_000
/** After this time without a fetch the client empties its cache and seeks, and can skip records by that. */
const CACHE_EXPIRY_MS = 1_800_000
const CACHE_MS = 200
/** librdkafka only logs an outage. */
const PROBE_MS = 10_000
const RECORD_OVERHEAD_BYTES = 1_000
/** The link tries again, and shows the error in the meantime. */
const CONNECT_ONCE = { kafkaJS: { retry: { retries: 0 } } }

export function confluentDialect(given: KafkaClient): Dialect {
  const client = given as NativeClient<ConfluentConsumer>
  return {
    sendsOnce: false,
    passesMarkers: false,
    admin: () => client.admin({}),
    producer({ timeoutMs, recordBytesMax }) {
      // librdkafka's own names win over those in `kafkaJS`, also if the user has set either on the `Kafka` object.
      const producer = client.producer({
        ...CONNECT_ONCE,
        acks: -1,
        // Without it, a batch could overtake one that has failed.
        'enable.idempotence': true,
        retries: 2 ** 31 - 1,
        partitioner: 'murmur2_random',
        'allow.auto.create.topics': false,
        'message.timeout.ms': timeoutMs,
        'message.max.bytes': recordBytesMax + RECORD_OVERHEAD_BYTES,
        'topic.metadata.refresh.interval.ms': METADATA_AGE_MS,
      })
      return {
        connect: () => producer.connect(),
        disconnect: () => producer.disconnect(),
        // The client writes into the records that it gets.
        send: (topic, records) => producer.send({ topic, messages: records.map((record) => ({ ...record })) }),
      }
    },
    member: (membership) => memberOf(client, membership),
  }
}

function memberOf(client: NativeClient<ConfluentConsumer>, membership: Membership): Member {
  const { topics, group, sessionTimeoutMs, prefetch, session } = membership
  const joining = new Gate()
  let hasJoined = false
  const consumer = client.consumer({
    ...CONNECT_ONCE,
    'group.id': group,
    'group.protocol': 'classic',
    'session.timeout.ms': sessionTimeoutMs,
    'heartbeat.interval.ms': heartbeatMs(sessionTimeoutMs),
    'max.poll.interval.ms': CACHE_EXPIRY_MS,
    'fetch.wait.max.ms': FETCH_WAIT_MS,
    'topic.metadata.refresh.interval.ms': METADATA_AGE_MS,
    'allow.auto.create.topics': false,
    'isolation.level': 'read_committed',
    'auto.offset.reset': 'earliest',
    'enable.auto.commit': false,
    'js.consumer.max.batch.size': prefetch,
    'js.consumer.max.cache.size.per.worker.ms': CACHE_MS,
    // The default keeps 64 MB in memory, and waits a second when that is full.
    'queued.max.messages.kbytes': 16_384,
    'fetch.queue.backoff.ms': 10,
    async rebalance_cb({ code }: { readonly code: number }, partitions: readonly TopicPartition[]) {
      if (code !== ASSIGN) return await membership.revoked(partitions)
      membership.assigned(partitions)
      hasJoined = true
      joining.wake()
    },
  })
  const eachBatch = async ({ batch }: { readonly batch: Batch }) => {
    const taken = await bounded(membership.take(batch), TAKE_MS_MAX)
    if (taken.kind === 'timeout') session.lose(`the consumer had no room for a batch within ${TAKE_MS_MAX} ms`)
  }
  let probing: Promise<void> | undefined
  const probe = async () => {
    const partitions = topics.slice(0, 1).map((topic) => ({ topic, partition: 0 }))
    for (await pause(PROBE_MS, session.signal); !session.signal.aborted; await pause(PROBE_MS, session.signal)) {
      await consumer.committed(partitions, sessionTimeoutMs)
    }
  }
  return {
    connect: () => consumer.connect(),
    async join() {
      followErrors(consumer, membership)
      await consumer.subscribe({ topics: [...topics] })
      await consumer.run({ eachBatch })
      await joining.until(() => hasJoined, session.signal)
      probing = probe().catch((error: unknown) => session.lose(kafkaReason(error)))
    },
    commit: (positions) => consumer.commitOffsets(positions),
    async leave() {
      // `disconnect` frees the native client, and takes no lock against a `committed` that still uses it.
      await probing
      await consumer.disconnect()
    },
  }
}

/**
 * The client only logs the errors of fetching and joining, such as a missing right, and then looks like an idle consumer. No public
 * member reports them. With a version that lacks this private one, they stay in its log.
 */
function followErrors(consumer: ConfluentConsumer, { session }: Membership): void {
  const native = consumer._getInternalClient?.()
  const consume = native?.consume?.bind(native)
  if (!native || consume === undefined) return
  native.consume = (count, done) =>
    consume(count, (error, records) => {
      if (error) session.lose(kafkaReason(error))
      done(error, records)
    })
}
