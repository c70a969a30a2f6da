/** A database, a Kafka topic and a group of their own, with relays and consumers that stop when the test ends. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once as eventOf } from 'node:events'
import { type Kafka, type KafkaMessage, type Message, Partitioners } from 'kafkajs'
import pg from 'pg'
import { type TestContext, vi } from 'vitest'
import {
  type KafkaClient,
  type KafkaTopicOptions,
  kafka,
  kafkaTopic,
} from '../../../src/adapters/brokers/kafka/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import {
  type Consumer,
  type ConsumerEvent,
  createOnce,
  type LiveConsumerOptions,
  type LiveOnce,
  type RelayEvent,
  type RelayOptions,
  type Source,
} from '../../../src/index.ts'
import { migratedDatabase } from '../database.ts'
import { eventually } from '../eventually.ts'
import { createTopic, kafkaClient, kafkaName, sharedKafka, type TopicOptions, withAdmin } from '../kafka.ts'
import { type ClientName, clientOf } from '../kafka-clients.ts'
import { programOf } from '../processes/program.ts'
import { APPLIED, apply } from './kafka-handler.ts'

const WAIT_MS = 110_000

export interface KafkaSceneOptions extends TopicOptions {
  /** Default: the run's node. */
  readonly brokers?: string[]
  /** Of relays and consumers. Default: one for `brokers`. */
  readonly client?: KafkaClient
  readonly withoutTopic?: true
}

export interface KafkaScene {
  readonly once: LiveOnce<pg.PoolClient>
  readonly pool: pg.Pool
  readonly client: KafkaClient
  /** Always of kafkajs, for looking and for other producers. */
  readonly plain: Kafka
  readonly topic: string
  readonly group: string
  source(more?: Partial<KafkaTopicOptions>): Source
  readonly create: () => Promise<string>
  /** Its error lists the last changes of the connections. */
  until(what: string, holds: () => boolean | Promise<boolean>): Promise<void>
  /** In the order of their handlers. */
  applied(): Promise<{ n: number; key: string | null }[]>
  /** Of the applied messages, sorted. */
  numbers(): Promise<number[]>
  hasApplied(count: number): Promise<void>
  hasNoLag(): Promise<void>
  committed(): Promise<number[] | undefined>
  /** The records that one fetch from the start returns, without the adapter. */
  recordsInLog(): Promise<KafkaMessage[]>
  offsetsInLog(): Promise<number[]>
  /** Adds messages `{ n }` to the outbox, numbered from 0 on. */
  add(count: number, membersOf?: (n: number) => object): Promise<void>
  produce(messages: Message[], compression?: number, topic?: string): Promise<void>
  /** Deletes the topic, and creates an empty one. */
  createAgain(): Promise<void>
  /** As the topic's retention does. */
  deleteBefore(offset: number, partitions?: readonly number[]): Promise<void>
  /** The largest count of skipped records in the stored rows of processes. */
  skipped(): Promise<number>
  relay(more?: Partial<RelayOptions>): Promise<{ readonly events: RelayEvent[] }>
  /** Not started. */
  consumer(
    more?: Partial<LiveConsumerOptions<pg.PoolClient>>,
  ): Consumer & { events: ConsumerEvent[]; count(event: string): number }
  /** Starts ../processes/kafka-consumer.ts. */
  process(
    env: Readonly<Record<string, string>>,
  ): Promise<{ child: ChildProcess; ended: Promise<unknown>; hasPrinted(line: string): boolean }>
}

export async function kafkaScene(
  name: ClientName,
  context: TestContext,
  options: KafkaSceneOptions = {},
): Promise<KafkaScene> {
  const { brokers = sharedKafka?.brokers ?? [] } = options
  const plain = kafkaClient({ brokers })
  const [topic, group] = [kafkaName('orders'), kafkaName('billing')]
  const create = () => createTopic({ ...options, name: topic }, plain)
  if (options.withoutTopic !== true) await create()
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url, max: 12 })
  await pool.query(APPLIED)
  const once = createOnce({ store: postgres(pool), quiet: true })
  const { client = clientOf(name, brokers) } = options
  const endings: (() => unknown)[] = []
  context.onTestFinished(async () => {
    await Promise.all(endings.map(async (end) => await end()))
    await pool.end()
    await database.drop()
  })
  const source = (more: Partial<KafkaTopicOptions> = {}) => kafkaTopic(client, topic, { group, ...more })
  const diary: string[] = []
  const note = <Event extends ConsumerEvent | RelayEvent>(events: Event[], event: Event) => {
    events.push(event)
    if (event.event === 'state' || event.event === 'disconnected')
      diary.push(`${Math.round(performance.now())} ${JSON.stringify(event)}`)
  }
  const until = (what: string, holds: () => boolean | Promise<boolean>) =>
    eventually(what, holds, WAIT_MS).catch((cause: unknown) => {
      throw new Error([what, ...diary.slice(-30)].join('\n'), { cause })
    })
  const applied = async () =>
    (await pool.query<{ n: number; key: string | null }>('select n, key from applied order by seq')).rows
  let added = 0

  async function recordsInLog(): Promise<KafkaMessage[]> {
    const consumer = plain.consumer({ groupId: kafkaName('look'), maxWaitTimeInMs: 100 })
    await consumer.connect()
    await consumer.subscribe({ topics: [topic], fromBeginning: true })
    const records = await new Promise<KafkaMessage[]>((resolve) => {
      void consumer.run({
        eachBatch: async ({ batch }) => resolve(batch.messages),
      })
    })
    await consumer.disconnect()
    return records
  }

  return {
    once,
    pool,
    client,
    plain,
    topic,
    group,
    source,
    create,
    until,
    applied,
    numbers: async () => (await applied()).map(({ n }) => n).sort((a, b) => a - b),
    hasApplied: (count: number) => until(`${count} are applied`, async () => (await applied()).length >= count),
    hasNoLag: () =>
      until(
        'no lag',
        async () =>
          (
            await source()
              .depth?.(AbortSignal.timeout(WAIT_MS))
              .catch(() => {})
          )?.lag === 0,
      ),
    committed: () =>
      withAdmin(plain, async (admin) => {
        const [offsets] = await admin.fetchOffsets({ groupId: group, topics: [topic] })
        return offsets?.partitions.toSorted((a, b) => a.partition - b.partition).map(({ offset }) => Number(offset))
      }),

    recordsInLog,
    offsetsInLog: async () => (await recordsInLog()).map(({ offset }) => Number(offset)),

    async add(count, membersOf = (n) => ({ orderingKey: `key-${n % 7}` })) {
      const numbers = upTo(count).map((index) => added + index)
      added += count
      await once.transaction({ scope: 'orders', key: `k-${added}`, payload: null }, async ({ outbox }) => {
        for (const n of numbers) await outbox.add({ topic: 'order.created.v1', payload: { n }, ...membersOf(n) })
      })
    },

    async produce(messages, compression = 0, to = topic) {
      const producer = plain.producer({ createPartitioner: Partitioners.DefaultPartitioner })
      await producer.connect()
      await producer.send({ topic: to, messages, compression })
      await producer.disconnect()
    },

    async createAgain() {
      await withAdmin(plain, (admin) => admin.deleteTopics({ topics: [topic] }))
      await vi.waitFor(create, { timeout: WAIT_MS })
    },

    deleteBefore: (offset, numbers = [0]) =>
      withAdmin(plain, async (admin) => {
        await admin.fetchTopicOffsets(topic)
        const partitions = numbers.map((partition) => ({ partition, offset: String(offset) }))
        await admin.deleteTopicRecords({ topic, partitions })
      }),

    async skipped() {
      const rows = await once.admin.processes({ historyMs: 3_600_000 })
      return Math.max(0, ...rows.flatMap(({ parts }) => parts.map(({ counts }) => counts['skipped'] ?? 0)))
    },

    async relay(more = {}) {
      const events: RelayEvent[] = []
      const usual = { pollMs: 50, backoff: { minMs: 50, maxMs: 200 }, broker: kafka(client, { topic }) }
      const onEvent = (event: RelayEvent) => note(events, event)
      const relay = once.relay({ ...usual, onEvent, ...more })
      endings.push(() => relay.stop())
      await relay.start()
      return { events }
    },

    consumer(more = {}) {
      const events: ConsumerEvent[] = []
      const onEvent = (event: ConsumerEvent) => note(events, event)
      const consumer = once.consumer({
        name: 'billing',
        source: source(),
        handle: apply,
        orderBy: true,
        onEvent,
        ...more,
      })
      endings.push(() => consumer.stop())
      return Object.assign(consumer, {
        events,
        count: (what: string) => events.filter(({ event }) => event === what).length,
      })
    },

    async process(env) {
      const own = { DATABASE_URL: database.url, CLIENT: name, BROKERS: brokers.join(), TOPIC: topic, GROUP: group }
      const child = spawn(process.execPath, [await programOf('kafka-consumer.ts')], {
        env: { ...process.env, ...own, ...env },
        stdio: ['pipe', 'pipe', 'inherit'],
      })
      let output = ''
      child.stdout.on('data', (bytes: Buffer) => {
        output += bytes.toString()
      })
      const ended = eventOf(child, 'close')
      endings.push(() => child.kill('SIGKILL') && ended)
      return { child, ended, hasPrinted: (line: string) => output.includes(`${line}\n`) }
    },
  }
}

export const upTo = (count: number): number[] => Array.from({ length: count }, (_, index) => index)

/** A record with an id, as Debezium writes it. */
export const numbered = (n: number, more: Partial<Message> = {}): Message => ({
  value: JSON.stringify({ n }),
  headers: { id: `record-${n}` },
  ...more,
})

/** The rows that came after a later message of their key. */
export function overtaken(rows: readonly { n: number; key: string | null }[]): number[] {
  const last = new Map<string | null, number>()
  return rows.flatMap(({ n, key }) => {
    const isLate = key !== null && n < (last.get(key) ?? -1)
    last.set(key, n)
    return isLate ? [n] : []
  })
}
