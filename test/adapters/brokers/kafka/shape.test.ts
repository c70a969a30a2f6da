/** Parts of the Kafka adapter that need no broker. */
import { Kafka } from 'kafkajs'
import { describe, expect, expectTypeOf, test } from 'vitest'
import type { Dialect, IncomingRecord } from '../../../../src/adapters/brokers/kafka/client.ts'
import { type KafkaClient, kafka, kafkaTopic } from '../../../../src/adapters/brokers/kafka/index.ts'
import { kafkajsDialect } from '../../../../src/adapters/brokers/kafka/kafkajs.ts'
import { type Fetched, hideAborted } from '../../../../src/adapters/brokers/kafka/kafkajs-workarounds.ts'
import { Partition } from '../../../../src/adapters/brokers/kafka/partition-offsets.ts'
import { createPartitioner } from '../../../../src/adapters/brokers/kafka/partitioner.ts'
import { deliveryOfRecord } from '../../../../src/adapters/brokers/kafka/record.ts'
import { kafkaSender } from '../../../../src/adapters/brokers/kafka/sender.ts'
import { message } from '../../../../tools/conformance/broker/scene.ts'

const unused = () => expect.unreachable('nothing connects in this file')
const client = { producer: unused, consumer: unused, admin: unused, logger: unused }

describe('Kafka options', () => {
  test('the Kafka object of kafkajs is a client', () => {
    expectTypeOf<Kafka>().toExtend<KafkaClient>()
  })

  test.for<[string, () => unknown]>([
    ['client must be', () => kafka({ send: unused } as never, { topic: 'orders' })],
    ['needs topic', () => kafka(client, undefined as never)],
    ['needs topic', () => kafka(client, { topic: 'orders/eu' })],
    ['recordBytesMax', () => kafka(client, { topic: 'orders', recordBytesMax: 1 })],
    ['needs a topic', () => kafkaTopic(client, [], { group: 'billing' })],
    ['needs a topic', () => kafkaTopic(client, /orders/ as never, { group: 'billing' })],
    ['needs group', () => kafkaTopic(client, 'orders', undefined as never)],
    ['startAt', () => kafkaTopic(client, 'orders', { group: 'a', startAt: 'latest' as never })],
    ['startAt', () => kafkaTopic(client, 'orders', { group: 'a', startAt: new Date(Number.NaN) })],
    ['startAt', () => kafkaTopic(client, 'orders', { group: 'a', startAt: new Date('2999-01-01') })],
    ['groupId', () => kafkaTopic(client, 'orders', { groupId: 'billing' } as never)],
  ])('a wrong argument is a TypeError that says "%s" (%#)', ([words, call]) => {
    expect(call).toThrow(TypeError)
    expect(call).toThrow(words)
  })

  test('a kafkajs client that cannot be patched gives a consumer, and a warning', () => {
    const own = () => new Kafka({ brokers: ['127.0.0.1:1'] })
    const warningsOf = (one: KafkaClient) => {
      const warnings: unknown[] = []
      const ending = new AbortController()
      const session = { signal: ending.signal, warn: (_: string, warning: unknown) => warnings.push(warning) }
      kafkajsDialect(one).consumer({ topics: ['a'], group: 'billing', sessionTimeoutMs: 30_000, session } as never)
      ending.abort()
      return warnings
    }
    const bound = own()
    bound.consumer = bound.consumer.bind(bound)
    const wrapper = { consumer: (config: never) => own().consumer(config), producer: () => ({}), admin: () => ({}) }
    const warning = expect.stringContaining('is wrapped, or is not of kafkajs 2')
    expect([own(), bound, wrapper].map(warningsOf)).toEqual([[], [warning], [warning]])
  })

  test('startAt is refused without a store that keeps it', async ({ signal }) => {
    const source = kafkaTopic(client, 'orders', { group: 'a', startAt: 'now' })
    await expect(source.subscribe({ prefetch: 1, onDelivery: unused }, signal)).rejects.toThrow('needs a store')
  })

  test("R39: the horizon is the topic's retention", () => {
    const msOf = (topicRetentionMs?: number) =>
      kafkaTopic(client, 'a', { group: 'b', topicRetentionMs }).horizon?.[0]?.ms
    expect([msOf(), msOf(5)]).toEqual([604_800_000, 5])
  })

  test('a function that fails to name a topic is not quoted', () => {
    const encode = (topic: () => string) =>
      kafkaSender({} as Dialect, { topic, recordBytesMax: 1_000 }, 1).encode(message('t'))
    expect(() => encode(() => 'card 4242')).toThrow(/^the function `topic` of kafka must return [^4]*249[^4]*$/)
    expect(() => encode(() => JSON.parse('card 4242'))).toThrow(/^the function `topic` of kafka has thrown$/)
  })
})

describe('Kafka records', () => {
  const read = (record: Partial<IncomingRecord>, idFromOffset = false) =>
    deliveryOfRecord(
      { value: null, offset: '7', timestamp: '1700000000000', ...record },
      { source: 'orders', topic: 'orders', part: 'orders/2', idFromOffset },
      false,
    )

  test('R38: the offset is an id only on request, with the time, and never in place of a header', () => {
    expect(read({}).messageId).toBeUndefined()
    expect(read({}, true).messageId).toBe('orders/2/7@1700000000000')
    expect(read({ headers: { MessageId: Buffer.from('m') } }, true).messageId).toBe('m')
    expect(read({ headers: { id: Buffer.from('d'), 'eo-id': Buffer.from('e') } }, true).messageId).toBe('e')
  })

  test('headers and keys are text unless they are binary', () => {
    const binary = Buffer.from([0xff, 1])
    const key = Buffer.from([0, 0, 0, 9])
    expect(read({ key, headers: { twice: [Buffer.from('é'), binary], none: null } })).toMatchObject({
      orderingKey: '00000009',
      headers: { twice: ['é', binary], none: null, 'eo-kafka-key': key, 'eo-kafka-position': 'orders/2/7' },
    })
    expect([binary, Buffer.from('é')].map((one) => read({ key: one }).orderingKey)).toEqual(['ff01', 'é'])
  })

  test('a header named __proto__ gives the headers no inherited members', () => {
    const { headers } = read({ headers: { ['__proto__']: Buffer.from([0xff]) } })
    expect(Object.getPrototypeOf(headers)).toBe(Object.prototype)
  })

  test('a record without a key goes to a partition that has a leader', () => {
    const choose = createPartitioner()
    const partitionMetadata = [1, -1, 2].map((leader, partitionId) => ({ leader, partitionId }))
    const chosen = [1, 2, 3, 4].map(() => choose({ partitionMetadata, message: { key: null } }))
    expect(chosen.toSorted((a, b) => a - b)).toEqual([0, 0, 2, 2])
  })

  test('aborted records are hidden, in whatever order their transactions end', () => {
    // A letter is a record of that producer, `-` its abort and `+` its commit. Every key looks like the marker of an abort.
    const log = ['a', 'b', 'b-', 'b', 'a', 'a-', 'b+', 'a', 'a+']
    const messages = log.map(([producerId = '', marker], offset) => ({
      offset: String(offset),
      key: Buffer.from([0, 0, 0, marker === '+' ? 1 : 0]),
      isControlRecord: marker !== undefined,
      batchContext: { producerId, inTransaction: true },
    }))
    const abortedTransactions = [
      { producerId: 'b', firstOffset: '1' },
      { producerId: 'a', firstOffset: '0' },
    ]
    const fetched: Fetched = { messages, abortedTransactions }
    hideAborted(fetched)
    expect(messages.flatMap(({ offset, isControlRecord }) => (isControlRecord ? [] : [offset]))).toEqual(['3', '7'])
  })
})

describe('Kafka offsets', () => {
  const started = (hasCrashed: boolean) => {
    const partition = new Partition({ topic: 'orders', partition: 0 })
    partition.start(hasCrashed, 2)
    return partition
  }

  test('R31: the position never passes an unacknowledged record, and crosses gaps', () => {
    const partition = started(false)
    for (const offset of [4, 9, 20]) partition.deliver(offset)
    partition.pass(23)
    const dueAfter = (offset: number) => {
      partition.acknowledge(offset)
      return partition.due
    }
    expect([20, 4, 9].map(dueAfter)).toEqual([4, 9, 23])
    partition.committed(23)
    expect(partition.due).toBeUndefined()
  })

  test('R31: the position never passes a record that is fetched and not delivered', () => {
    const partition = started(false)
    partition.fetched(['4', '9'].map((offset) => ({ offset, value: null, timestamp: '0' })))
    partition.pass(23)
    partition.buffer.removeFirst()
    partition.deliver(4)
    partition.acknowledge(4)
    expect(partition.due).toBe(9)
  })

  test('I15: after a crash, deliveries stay within prefetch of the committed offset', () => {
    const partition = started(true)
    expect([0, 1].map((offset) => partition.deliver(offset))).toEqual([true, true])
    partition.acknowledge(0)
    expect(partition.hasRoom).toBe(false)
    partition.committed(1)
    expect([partition.hasRoom, partition.deliver(2), partition.hasRoom]).toEqual([true, false, false])
  })
})
