import { expect, test } from 'vitest'
import { identityOf } from '../../src/tools/drill/resources/message-identity.ts'

const counted = (...bodies: readonly string[]): number =>
  new Set(bodies.map((body) => identityOf({ content: Buffer.from(body), properties: {} }))).size

test.each(['{"eventId":"e-1"}', '{"message_id":7}', '{"idempotencyKey":"k-1"}', '{"specversion":"1.0","id":"e-1"}'])(
  'drill: copies of the body %s count as one, because it holds an id',
  (body) => {
    expect(counted(body, body)).toBe(1)
  },
)

test.each(['{"orderId":"o-1"}', '{"id":"o-1"}', '{"eventId":""}', '{"eventId":null}', 'null', '"eventId"', 'text'])(
  'drill: copies of the body %s count as two, because it holds no id of the message',
  (body) => {
    expect(counted(body, body)).toBe(2)
  },
)

test('drill: different bodies with the same eventId count as two', () => {
  expect(counted('{"eventId":"concert","seat":1}', '{"eventId":"concert","seat":2}')).toBe(2)
})
