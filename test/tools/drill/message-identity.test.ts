import { expect, test } from 'vitest'
import { checkedDrill } from '../../../tools/drill/file/validate.ts'
import type { AmqpMessage } from '../../../tools/drill/resources/drivers.ts'
import { identityOf } from '../../../tools/drill/resources/message-identity.ts'

const counted = (...bodies: readonly string[]): number =>
  new Set(bodies.map((body) => identityOf({ content: Buffer.from(body), properties: {} }))).size

test.each([
  '{"id":7}',
  '{"uuid":"u"}',
  '{"outbox_id":7}',
  '{"meta":{"id":"e-1"}}',
  '{"eventId":"e-1"}',
  '{"message_id":7}',
  '{"idempotencyKey":"k-1"}',
  '{"specversion":"1.0","id":"e-1"}',
])('drill: copies of the body %s count as one, because it holds an id', (body) => {
  expect(counted(body, body)).toBe(1)
})

test.each([
  '{"orderId":"o-1"}',
  '{"order":{"id":"o-1"}}',
  '{"eventId":""}',
  '{"eventId":null}',
  'null',
  '"eventId"',
  'text',
])('drill: copies of the body %s count as two, because it holds no id of the message', (body) => {
  expect(counted(body, body)).toBe(2)
})

test('drill: different bodies with the same eventId count as two', () => {
  expect(counted('{"eventId":"concert","seat":1}', '{"eventId":"concert","seat":2}')).toBe(2)
})

test('drill: the time of sending does not tell copies with an eventId apart, but those with a plain id', () => {
  expect(counted('{"eventId":"e-1","publishedAt":1}', '{"eventId":"e-1","publishedAt":2}')).toBe(1)
  expect(counted('{"id":"o-1","publishedAt":1}', '{"id":"o-1","publishedAt":2}')).toBe(2)
})

const message = (body: object, properties: AmqpMessage['properties'] = {}): AmqpMessage => ({
  content: Buffer.from(JSON.stringify(body)),
  properties,
})
const countedBy = (place: string | undefined, ...messages: readonly AmqpMessage[]): number =>
  new Set(messages.map((one) => identityOf(one, place))).size

test('drill: a header `id` makes copies of equal bodies only', () => {
  const withId = (seat: number): AmqpMessage => message({ seat }, { headers: { id: 'e-1' } })
  expect(countedBy(undefined, withId(1), withId(1), withId(2))).toBe(2)
})

test.each<[string, (id: string, attempt: number) => AmqpMessage]>([
  ['body.envelope.ref', (ref, attempt) => message({ envelope: { ref }, attempt })],
  ['headers.shop.ref', (ref, attempt) => message({ attempt }, { headers: { 'shop.ref': ref } })],
  ['correlationId', (correlationId, attempt) => message({}, { correlationId, messageId: `try-${attempt}` })],
])('drill: messages with the same value at %s count as one if `id` names that place', (place, made) => {
  expect(countedBy(place, made('a', 1), made('a', 2), made('b', 1))).toBe(2)
})

test('drill: if `id` names a place, an id at another place does not count', () => {
  expect(countedBy('messageId', message({ id: 7 }), message({ id: 7 }))).toBe(2)
})

test.each(['ref', 'body.', 7])('drill: %s is refused as the place of an id', (id) => {
  const file = { start() {}, effects: { queue: 'events', id } }
  expect(() => checkedDrill({ default: file }, 'a.ts')).toThrow('`id` must be "messageId", "correlationId"')
})
