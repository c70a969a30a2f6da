/** Our messages as CloudEvents: the official SDK reads them, and our consumer takes them for the plain message. */
import { gzipSync } from 'node:zlib'
import { type CloudEvent, HTTP, Kafka } from 'cloudevents'
import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { asCloudEvents, type CloudEventsOptions, headersOf } from '../../../src/adapters/brokers/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { Broker, OutgoingMessage } from '../../../src/contracts/broker/contract.ts'
import { createOnce } from '../../../src/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { openScene, type SceneOptions, STORES } from '../../support/scenes/inbox.ts'

const PAID: OutgoingMessage = {
  id: '0194f0a0-0000-4000-8000-000000000001',
  topic: 'order.paid.v1',
  orderingKey: 'o-7',
  payload: '{"order": "o-7", "cents": 4200}',
  contentType: 'application/json',
  headers: { 'ce-subject': 'o-7', tenant: 'acme' },
  createdAtMs: Date.parse('2026-01-05T10:00:00.123Z'),
}
const MODES = ['binary', 'structured'] as const

/** The message that an adapter of this name gets. */
function sent(name: string, options: Partial<CloudEventsOptions>, parts: Partial<OutgoingMessage> = {}) {
  const got: OutgoingMessage[] = []
  const adapter: Broker = {
    name,
    openPublisher: () => ({
      state: { kind: 'open' },
      publish: (message) => void got.push(message),
      ready: async () => {},
      close: async () => {},
    }),
  }
  const publisher = asCloudEvents(adapter, { source: '/shop', ...options }).openPublisher({ publishTimeoutMs: 1_000 })
  publisher.publish({ ...PAID, ...parts }, () => {})
  return got[0] as OutgoingMessage
}

test.each(MODES)('the SDK reads a valid event in %s mode, by the bindings for Kafka and HTTP', (mode) => {
  const [record, request] = [sent('kafka', { mode }), sent('nats', { mode })]
  const value = String(record.payload)
  const events = [
    Kafka.toEvent({ key: 'o-7', value, body: value, headers: headersOf(record) } as never),
    HTTP.toEvent({ body: request.payload, headers: headersOf(request) }),
  ] as CloudEvent<unknown>[]
  for (const event of events) {
    expect(event.validate()).toBe(true)
    expect(event).toMatchObject({
      specversion: '1.0',
      id: PAID.id,
      source: '/shop',
      type: 'order.paid.v1',
      subject: 'o-7',
      time: '2026-01-05T10:00:00.123Z',
      partitionkey: 'o-7',
      datacontenttype: 'application/json',
      data: { order: 'o-7', cents: 4200 },
    })
  }
})

test('the SDK reads bytes and text from a structured event', () => {
  const dataOf = (payload: string | Uint8Array, contentType: string) => {
    const message = sent('nats', { mode: 'structured' }, { payload, contentType })
    return (HTTP.toEvent({ body: message.payload, headers: headersOf(message) }) as CloudEvent<Uint8Array>).data
  }
  expect([...(dataOf(Buffer.of(0, 255), 'avro/binary') ?? [])]).toEqual([0, 255])
  expect(dataOf('<a>é</a>', 'application/xml')).toBe('<a>é</a>')
})

test('each broker gets the prefix of its binding, and an event of the application stays as it is', () => {
  const idHeader = (name: string, options = {}) =>
    Object.keys(sent(name, options).headers).find((header) => /[-_:]id$/.test(header))
  expect(['kafka', 'rabbitmq', 'service-bus', 'sqs'].map((name) => idHeader(name))).toEqual([
    'ce_id',
    'cloudEvents_id',
    'cloudEvents_id',
    'ce-id',
  ])
  expect(idHeader('rabbitmq', { prefix: 'cloudEvents:' })).toBe('cloudEvents:id')
  for (const parts of [
    { headers: { 'ce-id': 'a', 'ce-source': '/b' } },
    { contentType: 'application/cloudevents+json' },
  ]) {
    expect(sent('kafka', { mode: 'structured' }, parts)).toEqual({ ...PAID, ...parts })
  }
})

test.each<[string, object]>([
  ['source', { source: undefined }],
  ['source', { source: 'my shop' }],
  ['mode', { mode: 'batch' }],
  ['prefix', { prefix: 'ce:' }],
  ['prefix', { prefix: 'ce-', mode: 'structured' }],
  ['type', { type: 'paid' }],
])('a wrong %s is a TypeError (%#)', (name, options) => {
  expect(() => sent('kafka', options)).toThrow(name)
})

describe.each(Object.entries(STORES))('on %s', (_, harness) => {
  test.each<[string, Partial<OutgoingMessage>, SceneOptions, unknown]>([
    ['JSON', { payload: '{"b": 9007199254740993, "a":1.0}' }, {}, { a: 1, b: 9007199254740993n }],
    ['JSON with a line break', { payload: '"a"\n' }, { ignoreMembers: ['sentAt'] }, 'a'],
    ['text', { payload: '"é"', contentType: 'text/plain' }, { decode: 'text' }, '"é"'],
    ['bytes', { payload: Buffer.of(0, 255), contentType: 'avro/binary' }, { decode: 'bytes' }, Buffer.of(0, 255)],
    ['gzip', { payload: gzipSync('[1]'), headers: { 'content-encoding': 'gzip' } }, {}, [1]],
  ])('%s is applied once with the same body, whichever form comes first', async (_, parts, options, body) => {
    const scene = await openScene(harness)
    onTestFinished(() => scene.close())
    const bodies: unknown[] = []
    await scene.consume({
      ...options,
      eager: true,
      concurrency: 1,
      handlers: { [PAID.topic]: ({ message }) => bodies.push(message.body) },
    })
    for (const first of [0, 1, 2]) {
      const plain = { ...PAID, ...parts, id: `m-${first}`, createdAtMs: Date.now() }
      const forms = [plain, ...MODES.map((mode) => sent('kafka', { mode }, plain))]
      await scene.publish(...forms.slice(first), ...forms.slice(0, first))
    }
    await scene.settled()
    expect(bodies).toEqual([body, body, body])
    expect([scene.reported('duplicate').length, scene.reported('quarantined')]).toEqual([6, []])
  })
})

test('erase finds a structured event in quarantine by a field of its payload', async () => {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url, max: 2 })
  onTestFinished(() => pool.end().then(() => database.drop()))
  const once = createOnce({ store: postgres(pool), quiet: true })
  const inbox = once.inbox({ name: 'billing', handlers: { other() {} }, otherTypes: 'quarantine' })
  const event = sent('kafka', { mode: 'structured' }, { createdAtMs: Date.now() })
  await inbox.receive({ body: event.payload, headers: headersOf(event) })
  const leftOf = async (value: string) =>
    (await once.admin.erase({ messages: { field: 'order', value } }, { actor: 'ann', reason: 'asked' })).left
  expect([await leftOf('o-8'), await leftOf('o-7')]).toMatchObject([[], [{ reason: 'quarantined' }]])
})
