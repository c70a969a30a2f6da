/** A database, a queue on moto behind a proxy, and relays and consumers that end with the test. */
import { SNS } from '@aws-sdk/client-sns'
import { SQS } from '@aws-sdk/client-sqs'
import type pg from 'pg'
import { onTestFinished } from 'vitest'
import { type SqsQueueOptions, sqs, sqsQueue } from '../../../src/adapters/brokers/sqs/index.ts'
import type { Depth } from '../../../src/contracts/broker/contract.ts'
import type { ConsumerEvent } from '../../../src/domain/inbox/events.ts'
import type { ReceivedMessage } from '../../../src/domain/inbox/message/message.ts'
import type { Consumer, LiveConsumerOptions } from '../../../src/domain/inbox/options.ts'
import type { RelayOptions } from '../../../src/domain/relay/options.ts'
import type { Relay } from '../../../src/domain/relay/relay.ts'
import { awsConfig, awsName, createQueue } from '../aws.ts'
import { eventually } from '../eventually.ts'
import { type AwsProxy, awsProxy } from '../services/aws-proxy.ts'
import { type Bench, openBench } from './relay.ts'

interface Setting {
  readonly isFifo?: boolean
  readonly attributes?: Record<string, string>
  /** Default 1, so that every fault reaches the adapter. */
  readonly maxAttempts?: number
}

type Consuming = SqsQueueOptions &
  Pick<LiveConsumerOptions<pg.PoolClient>, 'decode' | 'prefetch'> & {
    readonly before?: (message: ReceivedMessage) => unknown
  }

export interface SqsScene {
  readonly bench: Bench
  readonly proxy: AwsProxy
  readonly client: SQS
  readonly topics: SNS
  /** Past the proxy. */
  readonly direct: SQS
  readonly name: string
  readonly url: string
  readonly events: readonly ConsumerEvent[]
  depth(): Promise<Depth> | undefined
  /** The ids of applied messages, in order. */
  applied(key?: string): Promise<string[]>
  relay(options?: Partial<RelayOptions>): Promise<Relay>
  published(): Promise<void>
  consume(options?: Consuming): Promise<Consumer>
  /** Waits until outbox and queue are empty, and returns the ids of applied messages, sorted. */
  done(): Promise<string[]>
}

export async function sqsScene(
  motoPort: number,
  { isFifo = false, attributes = {}, maxAttempts = 1 }: Setting = {},
): Promise<SqsScene> {
  const bench = await openBench()
  const proxy = await awsProxy(motoPort)
  const config = { ...awsConfig(proxy.port), maxAttempts }
  const [client, topics, direct] = [new SQS(config), new SNS(config), new SQS(awsConfig(motoPort))]
  const consumers: { stop(): Promise<void> }[] = []
  onTestFinished(async () => {
    await Promise.all(consumers.map((consumer) => consumer.stop()))
    await bench.close()
    for (const one of [client, topics, direct]) one.destroy()
    await proxy.close()
  })
  await bench.pool.query('create table applied (n serial, id text, key text)')
  const name = awsName(isFifo)
  const url = await createQueue(client, name, attributes)
  const events: ConsumerEvent[] = []
  const depth = () => sqsQueue(direct, url).depth?.(AbortSignal.timeout(60_000))
  const applied = async (key?: string): Promise<string[]> => {
    const { rows } = await bench.pool.query('select id from applied where $1::text is null or key = $1 order by n', [
      key,
    ])
    return rows.map(({ id }) => id)
  }
  return {
    bench,
    proxy,
    client,
    topics,
    direct,
    name,
    url,
    events,
    depth,
    applied,
    relay: (options: Partial<RelayOptions> = {}) =>
      bench.relay({ broker: sqs(client, { queueUrl: url }), leaseMs: 180_000, publishTimeoutMs: 60_000, ...options }),
    published: () => eventually('the outbox is empty', async () => (await bench.pending()) === 0),
    async consume({ before, decode, prefetch, ...options }: Consuming = {}) {
      const consumer = bench.once.consumer({
        name: 'billing',
        source: sqsQueue(client, url, { waitMs: 1_000, ...options }),
        decode,
        prefetch,
        pollMs: 100,
        onEvent: (event) => void events.push(event),
        async handle({ tx, message }) {
          await before?.(message)
          await tx.query('insert into applied (id, key) values ($1, $2)', [message.id, message.orderingKey])
        },
      })
      consumers.push(consumer)
      await consumer.start()
      return consumer
    },
    async done() {
      const isDone = async () => {
        if ((await bench.pending()) > 0) return false
        const { ready, unacknowledged } = (await depth()) ?? {}
        return ready === 0 && unacknowledged === 0
      }
      await eventually('every message is settled', isDone, 100_000)
      return (await applied()).toSorted()
    },
  }
}
