import { describe, expect, test } from 'vitest'
import { nameOf, type SqsRecord, toDelivery, toWire, type Wire } from '../../../../src/adapters/brokers/sqs/message.ts'
import { message } from '../../../../tools/conformance/broker/scene.ts'
import { fc } from '../../../support/seeded-fast-check.ts'

const QUEUE = 'http://127.0.0.1:1/123456789012/orders'
const TOPIC = 'arn:aws:sns:eu-west-1:123456789012:events'

const textOf = (body: Uint8Array) => Buffer.from(body).toString()
const attributes = ({ fields }: Wire, spell: (value: string) => object) =>
  Object.fromEntries(Object.entries(fields.MessageAttributes).map(([name, one]) => [name, spell(one.StringValue)]))
const notification = (Message: string, MessageAttributes: unknown) =>
  JSON.stringify({ Type: 'Notification', MessageId: 'of-sns', TopicArn: TOPIC, Message, MessageAttributes })

const WAYS: Record<string, (wire: Wire) => SqsRecord> = {
  'the SDK': ({ body, fields }) => ({ body, messageAttributes: fields.MessageAttributes }),
  Lambda: (wire) => ({ body: wire.body, messageAttributes: attributes(wire, (stringValue) => ({ stringValue })) }),
  'SNS without raw delivery': (wire) => ({
    body: notification(
      wire.body,
      attributes(wire, (Value) => ({ Type: 'String', Value })),
    ),
  }),
}

const isAllowed = (text: string) =>
  text !== '' &&
  Array.from(text, (one) => Number(one.codePointAt(0))).every(
    (code) =>
      [9, 10, 13].includes(code) || (code >= 32 && code < 0xd800) || (code >= 0xe000 && code < 0xfffe) || code > 0xffff,
  )

describe('a message for SQS', () => {
  const text = fc.oneof(
    fc.string({ unit: 'binary' }),
    fc.string(),
    fc.constantFrom('', ' ', '\uffff', '\ufffe', '\ufeff{}', '\x01'),
  )
  const name = fc.oneof(
    fc.stringMatching(/^h[!-~]{0,9}$/),
    fc.constantFrom('AWS.a', 'amazon.b', '.a', 'a.', 'a..b', '7', 'constructor'),
  )
  const members = fc.record({
    payload: fc.oneof(
      text,
      fc.uint8Array(),
      text.map((one) => Buffer.from(one)),
    ),
    contentType: fc.constantFrom('application/json', 'application/protobuf'),
    headers: fc.dictionary(name, text, { maxKeys: 20, size: 'max' }),
    orderingKey: fc.constantFrom(null, 'order-7', 'Bestellung 7 für Zoë', 'k'.repeat(129)),
  })

  test.for(Object.keys(WAYS))('keeps the rules of AWS, and comes back unchanged through %s', async (way) => {
    await fc.assert(
      fc.property(members, (given) => {
        const sent = message('order.paid', given)
        const wire = toWire(sent, `${QUEUE}.fifo`)
        const entries = Object.entries(wire.fields.MessageAttributes)
        expect(entries.length).toBeLessThanOrEqual(10)
        expect(entries.filter(([one]) => /[^\w.-]|^\.|\.$|\.\.|^(aws|amazon)\./i.test(one))).toEqual([])
        expect([wire.body, ...entries.map(([, one]) => one.StringValue)].every(isAllowed)).toBe(true)
        expect(wire.fields.MessageGroupId).toMatch(/^[!-~]{1,128}$/)
        const delivery = toDelivery(WAYS[way]?.(wire) ?? {}, 'orders.fifo')
        expect(Buffer.from(delivery.body).equals(Buffer.from(sent.payload))).toBe(true)
        expect(Object.entries(sent.headers).filter(([one, value]) => delivery.headers[one] !== value)).toEqual([])
        expect(delivery).toMatchObject({
          messageId: sent.id,
          type: 'order.paid',
          contentType: sent.contentType,
          sentAtMs: sent.createdAtMs,
          orderingKey: sent.orderingKey ?? undefined,
        })
      }),
      { numRuns: 60 },
    )
  })

  test('has its JSON as the body, and its id, topic and first headers as attributes', () => {
    const headers = Object.fromEntries(Array.from({ length: 12 }, (_, at) => [`h${at}`, 'v']))
    const { body, fields } = toWire(message('t', { payload: '{"name":"Zoë 🏦"}', headers }), QUEUE)
    expect(body).toBe('{"name":"Zoë 🏦"}')
    expect(Object.keys(fields)).toEqual(['MessageAttributes'])
    expect(Object.keys(fields.MessageAttributes).join(' ')).toBe('eo-id eo-topic h0 h1 h2 h3 h4 h5 h6 eo-headers')
  })

  test('is Base64 whenever its type is binary', () => {
    const payload = Buffer.from('abc')
    expect(toWire(message('t', { payload, contentType: 'application/protobuf' }), QUEUE).body).toBe('YWJj')
    expect(toWire(message('t', { payload, contentType: 'text/csv' }), QUEUE).body).toBe('abc')
  })

  test('has its key as the FIFO group, or else its id', () => {
    const fields = (orderingKey: string | null) =>
      toWire(message('t', { id: 'm-1', orderingKey }), `${TOPIC}.fifo`).fields
    expect(fields('order-7').MessageGroupId).toBe('order-7')
    expect(fields(null).MessageGroupId).toBe('m-1')
    expect(fields('a b').MessageGroupId).toBe(fields('a b').MessageGroupId)
    expect(fields('a b').MessageGroupId).not.toBe(fields('a c').MessageGroupId)
  })

  test('R33: has one deduplication id for its repeats, and another for other content under its id', () => {
    const idOf = (topic: string, parts = {}) =>
      toWire(message(topic, { id: 'm-1', payload: '1', ...parts }), `${QUEUE}.fifo`).fields.MessageDeduplicationId
    expect(idOf('paid', { createdAtMs: 1, headers: { traceparent: 'other' } })).toBe(idOf('paid'))
    const ids = [idOf('paid'), idOf('shipped'), idOf('paid', { payload: '2' }), idOf('paid', { id: 'm'.repeat(99) })]
    expect(new Set(ids.filter((id) => /^[!-~]{1,128}$/.test(id ?? ''))).size).toBe(4)
  })

  test('keeps a payload that looks like a notification of SNS', () => {
    const payload = notification('inner', {})
    const { body, fields } = toWire(message('t', { payload }), QUEUE)
    expect(textOf(toDelivery({ body, messageAttributes: fields.MessageAttributes }, 'q').body)).toBe(payload)
  })
})

describe('a message of another sender', () => {
  const system = {
    ApproximateReceiveCount: '3',
    SentTimestamp: '1700000000000',
    MessageGroupId: 'g',
    MessageDeduplicationId: 'd',
  }

  test('gets no id from SQS or SNS, and an ordering key only from a FIFO queue', () => {
    const record = { messageId: 'of-sqs', body: notification('{}', undefined), attributes: system }
    expect(toDelivery(record, nameOf(`${QUEUE}.fifo/`))).toMatchObject({
      messageId: undefined,
      headers: { 'sqs-message-id': 'of-sqs', 'sqs-deduplication-id': 'd', 'sns-message-id': 'of-sns' },
      topic: 'events',
      source: 'orders.fifo',
      orderingKey: 'g',
      redelivered: true,
      deliveryCount: 2,
      sentAtMs: 1_700_000_000_000,
    })
    expect(toDelivery(record, 'orders').orderingKey).toBeUndefined()
  })

  test('has binary attributes as bytes, in each spelling', () => {
    const bytes = Buffer.from([0, 255])
    const records = [
      { messageAttributes: { a: { BinaryValue: bytes } } },
      { messageAttributes: { a: { stringValue: null, binaryValue: 'AP8=' } } },
      { body: notification('x', { a: { Type: 'Binary', Value: 'AP8=' } }) },
    ]
    for (const record of records) expect(toDelivery(record, 'q').headers['a']).toEqual(bytes)
  })

  test('of NServiceBus shows its headers and body, wrapped or not', () => {
    const Headers = { 'NServiceBus.MessageId': 'n-1', 'NServiceBus.ContentType': 'application/json' }
    const records = [
      { body: JSON.stringify({ Headers, Body: btoa('{"OrderId":7}'), S3BodyKey: null }) },
      {
        body: '{"OrderId":7}',
        messageAttributes: { 'NServiceBus.AmazonSQS.Headers': { StringValue: JSON.stringify(Headers) } },
      },
    ]
    for (const record of records) {
      const { body, headers, contentType } = toDelivery(record, 'q')
      expect([textOf(body), headers, contentType]).toEqual(['{"OrderId":7}', Headers, 'application/json'])
    }
  })

  test('of NServiceBus keeps the key of a body that is in S3', () => {
    const body = JSON.stringify({ Headers: { 'NServiceBus.MessageId': 'n-1' }, Body: '', S3BodyKey: 'large/n-1' })
    expect(toDelivery({ body }, 'q').headers).toEqual({ 'NServiceBus.MessageId': 'n-1', S3BodyKey: 'large/n-1' })
  })

  test('keeps its bytes if a part is damaged', () => {
    const damaged = {
      'eo-id': { StringValue: 'm' },
      'eo-encoding': { StringValue: 'base64' },
      'eo-headers': { StringValue: '[' },
    }
    const { body, headers } = toDelivery({ body: 'not Base64!', messageAttributes: damaged }, 'q')
    expect([textOf(body), headers['eo-headers']]).toEqual(['not Base64!', '['])
    for (const text of ['{"TopicArn"', '["TopicArn"]', '{"Headers":"NServiceBus.MessageId","Body":""}']) {
      expect(textOf(toDelivery({ body: text }, 'q').body)).toBe(text)
    }
    expect(toDelivery({ body: notification('x', { a: null, b: { Type: 7 } }) }, 'q').topic).toBe('events')
  })
})
