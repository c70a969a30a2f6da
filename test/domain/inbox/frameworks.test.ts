/** Messages of other frameworks: their ids, types and bodies, and which of their repeats are duplicates. */
import { gzipSync } from 'node:zlib'
import { describe, expect, onTestFinished, test } from 'vitest'
import { toDelivery } from '../../../src/adapters/brokers/sqs/message.ts'
import type { Delivery } from '../../../src/contracts/broker/contract.ts'
import { memberBytes } from '../../../src/domain/inbox/message/body.ts'
import { type EnvelopeSettings, examine } from '../../../src/domain/inbox/message/envelope.ts'
import { eventually } from '../../support/eventually.ts'
import { delivered } from '../../support/scenes/delivered.ts'
import {
  binary,
  dapr,
  ENCLOSED,
  FIRST_ID,
  json,
  massTransit,
  massTransitRaw,
  nServiceBus,
  PAID,
  SECOND_ID,
  structured,
  URNS,
} from '../../support/scenes/foreign-messages.ts'
import { openScene, STORES } from '../../support/scenes/inbox.ts'
import { fc } from '../../support/seeded-fast-check.ts'

const UNSET = { identify: undefined, typeOf: undefined, contentOf: undefined, orderBy: undefined }
const SETTINGS: EnvelopeSettings = { consumer: 'billing', decode: 'json', inflatedBytesMax: 10_000, ...UNSET }

function read(delivery: Delivery, own: Partial<EnvelopeSettings> = {}) {
  const examined = examine(delivery, { ...SETTINGS, ...own })
  if ('reason' in examined) throw new Error(examined.reason)
  return examined
}

const bytes = (text: string) => Buffer.from(text)
const repeated = (text: string) => [bytes('earlier'), bytes(text)]
const onSqs = (body: Uint8Array, attributes: Record<string, string> = {}) => {
  const entries = Object.entries(attributes).map(([name, StringValue]) => [name, { DataType: 'String', StringValue }])
  return toDelivery({ body: String(body), messageAttributes: Object.fromEntries(entries) }, 'billing')
}
const PACKED = { 'NServiceBus.MessageId': FIRST_ID, 'NServiceBus.EnclosedMessageTypes': ENCLOSED }
const BRIDGED = { id: FIRST_ID, 'detail-type': 'Order Paid', source: 'sales', account: '123456789012', detail: PAID }
const nameless = (parts: Partial<Delivery>) => delivered({ messageId: undefined, body: json(PAID), ...parts })

test.each<[string, Delivery, string, string]>([
  ['MassTransit', massTransit(), FIRST_ID, URNS[1]],
  ['MassTransit on SQS', onSqs(massTransit().body), FIRST_ID, URNS[1]],
  ['compressed MassTransit', massTransit({}, { body: gzipSync(massTransit().body) }), FIRST_ID, URNS[0]],
  ["MassTransit's raw JSON", massTransitRaw(), FIRST_ID, URNS[1]],
  [
    "MassTransit's raw JSON with byte headers",
    nameless({ headers: { MessageId: bytes(FIRST_ID), 'MT-MessageType': repeated(URNS.join(';')) } }),
    FIRST_ID,
    URNS[1],
  ],
  ['NServiceBus', nServiceBus(), FIRST_ID, 'Sales.IOrderEvent'],
  [
    'a generic type of NServiceBus',
    nServiceBus({ 'NServiceBus.MessageId': repeated('n-1'), 'NServiceBus.EnclosedMessageTypes': 'A`1[[B, C]], D' }),
    'n-1',
    'A`1[[B, C]]',
  ],
  [
    'NServiceBus on SQS',
    onSqs(json({ Headers: PACKED, Body: json(PAID).toString('base64') })),
    FIRST_ID,
    'Sales.OrderPaid',
  ],
  [
    'NServiceBus on SQS with packed headers',
    onSqs(json(PAID), { 'NServiceBus.AmazonSQS.Headers': JSON.stringify(PACKED) }),
    FIRST_ID,
    'Sales.IOrderEvent',
  ],
  ['Dapr', dapr(), 'e-1', 'orders'],
  ['Dapr with a content type', dapr({}, { contentType: 'application/cloudevents+json' }), 'e-1', 'orders'],
  ['EventBridge', onSqs(json(BRIDGED)), FIRST_ID, 'Order Paid'],
  [
    'Debezium',
    nameless({ headers: { id: bytes('"d-1"'), '__debezium.context.connectorName': 'postgresql' }, topic: 'outbox' }),
    'd-1',
    'outbox',
  ],
  ['our own header', nameless({ headers: { 'eo-id': bytes('o-1') }, topic: 'paid' }), 'o-1', 'paid'],
])('R38: %s has its id, reaches its handler, and is unwrapped', (_, delivery, id, type) => {
  expect(read(delivery, { handlers: { other: 1, [type]: 1 } }).message).toMatchObject({ id, type })
  const { message } = read(delivery, { unwrap: true })
  expect([message.id, message.body]).toEqual([id, PAID])
})

test.each<[string, Partial<Delivery>]>([
  ['an event of NestJS', { body: json({ pattern: 'paid', data: { id: 7 } }) }],
  ['a body that only mentions an envelope', { body: json({ id: 'a', specversion: '1.0', note: URNS[0] }) }],
  ['a damaged envelope', { body: massTransit().body.subarray(0, -1) }],
])('R05: %s has no id', (_, parts) => {
  expect(() => read(nameless(parts))).toThrow('no-identity')
})

test('without unwrap, handlers get the envelope and the type of earlier releases', () => {
  expect(read(massTransit()).message.body).toMatchObject({ message: PAID })
  expect(read(dapr()).message.body).toMatchObject({ data: PAID })
  const routed = massTransit({}, { topic: 'paid' })
  const types = [{}, { handlers: { [URNS[0]]: 1, paid: 1 } }, { unwrap: true }, { typeOf: () => 'mine' }]
  expect(types.map((own) => read(routed, own).message.type)).toEqual(['paid', 'paid', URNS[0], 'mine'])
  expect([{}, { handlers: { '': 1 } }].map((own) => read(massTransit(), own).message.type)).toEqual([URNS[0], ''])
})

test('B81: the time in an envelope counts for the age of a message', () => {
  const expiry = {
    retentionMs: 1_000,
    whenExpired: 'keep' as const,
    timeOf: undefined,
    nowMs: () => Date.parse('2026-01-06T10:00:00.123Z'),
  }
  const { message, expired } = read(massTransit(), { expiry })
  expect([message.sentAt?.toISOString(), expired?.ageMs]).toEqual(['2026-01-05T10:00:00.123Z', 86_400_000])
})

test('a function gets the data of a structured event', () => {
  const event = structured({ data: undefined, data_base64: 'AAE=' })
  expect(read(event, { decode: (given: Buffer) => [...given] }).message.body).toEqual([0, 1])
})

describe('R33: a repeat has the same mark and fingerprint', () => {
  const markOf = (delivery: Delivery, own?: Partial<EnvelopeSettings>) => read(delivery, own).mark
  const prefixes = ['ce-', 'ce_', 'cloudEvents:', 'cloudEvents_']

  test('a CloudEvent in either mode, with any prefix and form of headers', () => {
    const forms = [
      ...prefixes.flatMap((prefix) => [String, bytes, repeated].map((as) => binary(prefix, as))),
      structured({ traceparent: '00-2-2-01', data: { note: PAID.note, orderId: 7 } }),
      structured({ data: undefined, data_base64: json(PAID, 2).toString('base64') }),
      structured({}, { contentType: 'text/plain' }),
    ]
    for (const form of forms) expect(markOf(form)).toEqual(markOf(structured()))
    expect(read(binary('ce_', bytes, { partitionkey: 'k' })).message).toMatchObject({ type: 'paid', orderingKey: 'k' })
    for (const other of [
      structured({ type: 'refunded' }),
      structured({ data: 1 }),
      binary('ce_', bytes, { type: 'b' }),
    ]) {
      expect(markOf(other).fingerprint).not.toEqual(markOf(structured()).fingerprint)
    }
  })

  test('a scheduled redelivery of MassTransit', () => {
    const headers = { 'MT-OriginalMessageId': FIRST_ID, 'MT-Redelivery-Count': 1 }
    const members = { messageId: SECOND_ID, sentTime: '2026-01-05T11:00:00Z', headers }
    expect(markOf(massTransit(members, { messageId: SECOND_ID, headers }))).toEqual(markOf(massTransit()))
    expect(markOf(onSqs(massTransit(members).body))).toEqual(markOf(massTransit()))
    expect(markOf(massTransit({ message: { orderId: 8 } })).fingerprint).not.toEqual(markOf(massTransit()).fingerprint)
  })

  test('but not two long numbers that a double cannot tell apart', () => {
    const withNumber = (digits: string) => {
      const { body, ...rest } = structured({ data: 'N' })
      return markOf({ ...rest, body: bytes(String(body).replace('"N"', digits)) }).fingerprint
    }
    expect(withNumber('9007199254740993')).not.toEqual(withNumber('9007199254740992'))
  })

  test('ignoreMembers starts at the envelope, and with unwrap at the data', () => {
    const later = structured({ data: { ...PAID, note: 'later' } })
    for (const own of [{ ignoreMembers: ['data.note'] }, { ignoreMembers: ['note'], unwrap: true }]) {
      expect(markOf(later, own)).toEqual(markOf(structured(), own))
    }
    const own = { ignoreMembers: ['note'] }
    expect(markOf(later, own)).not.toEqual(markOf(structured(), own))
  })
})

test('a member is cut out of any object as it was written', async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), fc.jsonValue(), fc.nat(2), (other, data, indent) => {
      const member = memberBytes(json({ before: { data: other }, name: 'data', data, after: other }, indent), 'data')
      expect(JSON.parse(String(member))).toEqual(JSON.parse(JSON.stringify(data)))
    }),
  )
  expect(memberBytes(bytes('{"a":{"data":1}}'), 'data')).toBeUndefined()
  expect(String(memberBytes(bytes('{"data":1, "d\\u0061ta" : [ 1.0 ] }'), 'data'))).toBe('[ 1.0 ]')
})

describe.each(Object.entries(STORES))('on %s', (_, harness) => {
  test('messages that release 0.2.0 left waiting without a type reach their handler, and the others stay', async () => {
    const scene = await openScene(harness)
    onTestFinished(() => scene.close())
    const rows = [massTransit(), massTransit({ messageType: ['urn:message:Sales:Other'] }, { messageId: SECOND_ID })]
    await scene.inbox.wait(
      rows.map((delivery) => {
        const { mark, stored } = read(delivery, { typeOf: () => '', contentOf: () => 'as it was compared' })
        return { mark, delivery: stored(), reason: 'no-handler', attempts: 0, dueInMs: 0 }
      }),
    )
    const bodies: unknown[] = []
    const consumer = await scene.consume({
      unwrap: true,
      handlers: { [URNS[1]]: ({ message }) => bodies.push(message.body) },
    })
    await eventually('both were claimed', () => scene.reported('applied').length * scene.reported('waiting').length > 0)
    await consumer.drain({ quietMs: 0 })
    expect(bodies).toEqual([PAID])
    expect(scene.reported('waiting')).toMatchObject([{ type: 'urn:message:Sales:Other', dueInMs: 60_000 }])
  })
})
