/**
 * Random AMQP properties and bodies through RabbitMQ. Every message is applied, skipped as a duplicate or quarantined, and
 * none blocks the consumer.
 */
import amqp from 'amqplib'
import pg from 'pg'
import { expect, test } from 'vitest'
import { quorumQueue, rabbitmqQueue } from '../../../src/adapters/brokers/rabbitmq/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { ConsumerEvent } from '../../../src/domain/inbox/events.ts'
import { createOnce } from '../../../src/index.ts'
import { createDatabase } from '../../support/database.ts'
import { amqpUrl, connect, eventually, uniqueName } from '../../support/rabbitmq.ts'
import { fc } from '../../support/seeded-fast-check.ts'

const text = fc.oneof(
  fc.constantFrom('', ' ', '\0', '0', '00000000-0000-0000-0000-000000000000', '__proto__', 'a'.repeat(3_000)),
  fc.string({ unit: 'binary', maxLength: 60 }).map((given) => given.toWellFormed()),
)
const value = fc.letrec<{ any: unknown }>((tie) => ({
  any: fc.oneof(
    { maxDepth: 3 },
    text,
    fc.boolean(),
    fc.constant(null),
    fc.integer(),
    // RabbitMQ itself ends a connection that sends one that is not a number.
    fc.double({ noNaN: true, noDefaultInfinity: true }),
    fc.uint8Array({ maxLength: 20 }).map((bytes) => Buffer.from(bytes)),
    fc.nat(2 ** 31).map((seconds) => ({ '!': 'timestamp', value: seconds })),
    fc.nat(1_000).map((digits) => ({ '!': 'decimal', value: { places: 2, digits } })),
    fc.array(tie('any'), { maxLength: 3 }),
    fc.dictionary(fc.string({ maxLength: 10 }), tie('any'), { maxKeys: 3, noNullPrototype: true }),
  ),
})).any
const headerName = fc.oneof(
  fc.constantFrom('eo-ordering-key', 'eo-created-at', 'x-delivery-count', 'x-acquired-count', 'x-death', 'rbs2-msg-id'),
  fc.constantFrom(
    'ce-id',
    'ce-source',
    'ce-type',
    'ce-specversion',
    'cloudEvents:partitionkey',
    'MT-OriginalMessageId',
  ),
  fc.string({ maxLength: 20 }),
)
const event = fc
  .record(
    { id: value, source: text, type: text, specversion: fc.constant('1.0'), partitionkey: value, data: value },
    { requiredKeys: ['specversion'] },
  )
  .map((members) => Buffer.from(JSON.stringify(members)))
const body = fc.oneof(
  event,
  fc.uint8Array({ maxLength: 50 }).map((bytes) => Buffer.from(bytes)),
  fc.json().map((json) => Buffer.from(json)),
)
const short = text.map((given) => given.slice(0, 60))
const message = fc.record({
  body,
  options: fc.record(
    {
      headers: fc.dictionary(headerName, value, { maxKeys: 5, noNullPrototype: true }),
      messageId: fc.oneof(fc.uuid(), fc.constantFrom('one', 'two'), short),
      type: short,
      contentType: fc.constantFrom('application/json', 'application/cloudevents+json', 'application/cloudevents', '\0'),
      timestamp: fc.nat(2 ** 40),
    },
    { requiredKeys: [] },
  ),
})

test.skipIf(amqpUrl === null).each([
  ['one by one', false],
  ['in batches', true],
])(
  'B73, R34, R44: garbage of every kind is settled and blocks no other message, %s',
  async (_name, batches) => {
    const database = await createDatabase()
    const pool = new pg.Pool({ connectionString: database.url, max: 10 })
    const once = createOnce({ store: postgres(pool) })
    const queue = uniqueName('garbage')
    const connection = await connect()
    const events: ConsumerEvent[] = []
    const failed = new Set<string>()
    const look = (received: { readonly id: string; readonly source: string; readonly body: unknown }) => {
      const name = `${received.source} ${received.id}`
      if (failed.has(name) || name.length % 3 === 0) return received.body
      failed.add(name)
      throw new Error('the first attempt fails')
    }
    const source = rabbitmqQueue(() => amqp.connect(String(amqpUrl)), queue, { topology: [quorumQueue(queue)] })
    const consumer = once.consumer({
      name: 'garbage',
      source,
      orderBy: true,
      pollMs: 10,
      backoff: { minMs: 1, maxMs: 5 },
      onEvent: (reported) => events.push(reported),
      ...(batches
        ? { handleBatch: ({ messages }) => messages.forEach(look), batchMax: 10 }
        : { handle: ({ message: received }) => look(received) }),
    })
    try {
      await once.migrate()
      await consumer.start()
      const channel = await connection.createChannel()
      let sent = 0
      for (const { body: content, options } of await fc.sample(message, { numRuns: 400, seed: 7 })) {
        try {
          channel.sendToQueue(queue, content, options)
          sent += 1
        } catch (error) {
          // A message that the client cannot encode was never sent.
          if (!(error instanceof Error)) throw error
        }
      }
      expect(sent).toBeGreaterThan(300)
      const ends = () => events.filter(({ event }) => ['applied', 'duplicate', 'quarantined'].includes(event)).length
      await eventually('each has ended', () => ends() >= sent, 60_000)
      await consumer.drain()
      expect(ends()).toBe(sent)
      expect(events.filter(({ event }) => event === 'error')).toEqual([])
      expect(consumer.health()).toMatchObject({ state: 'running', queued: 0, running: 0 })
    } finally {
      await consumer.stop()
      await connection.close()
      await pool.end()
      await database.drop()
    }
  },
  120_000,
)
