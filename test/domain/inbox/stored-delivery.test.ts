import { expect, test } from 'vitest'
import { retoStored, toStored } from '../../../src/domain/inbox/message/stored-delivery.ts'
import { delivered } from '../../support/scenes/delivered.ts'
import { fc } from '../../support/seeded-fast-check.ts'

const about = { type: 'order.created.v1', orderingKey: undefined, ids: {} }

const headerValue = fc.letrec<{ value: unknown }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    fc.string({ unit: 'binary' }),
    fc.double(),
    fc.boolean(),
    fc.constant(null),
    fc.constant(undefined),
    fc.bigInt(),
    fc.date(),
    fc.uint8Array().map((array) => Buffer.from(array)),
    fc.array(tie('value')),
    fc.dictionary(fc.oneof(fc.string(), fc.constantFrom('$', 'v', '__proto__')), tie('value'), {
      noNullPrototype: true,
    }),
  ),
})).value

test('R34: headers of every kind come back from the database as they were', async () => {
  await fc.assert(
    fc.property(fc.dictionary(fc.string(), headerValue, { noNullPrototype: true }), (headers) => {
      const kept = toStored(delivered({ headers }), about)
      expect(kept.transport).not.toContain('\0')
      expect(retoStored(kept).headers).toStrictEqual(headers)
    }),
    { numRuns: 500 },
  )
})

test('T10: a header called __proto__ changes no prototype', () => {
  const headers = JSON.parse('{"__proto__":{"admin":true}}') as Record<string, unknown>
  const { headers: restored } = retoStored(toStored(delivered({ headers }), about))
  expect(Object.getPrototypeOf(restored)).toBe(Object.prototype)
  expect(Object.hasOwn(restored, '__proto__')).toBe(true)
  expect(({} as Record<string, unknown>)['admin']).toBeUndefined()
})

test('R34: the delivery comes back whole, marked as redelivered', () => {
  const delivery = delivered({
    body: Buffer.from([0, 1, 255]),
    messageId: 'm\0-1',
    type: 'sender type',
    orderingKey: 'k',
    deliveryCount: 3,
    sentAtMs: 1_700_000_000_123,
    contentType: undefined,
  })
  expect(retoStored(toStored(delivery, about))).toEqual({ ...delivery, redelivered: true })
})

test('R34: a message with a timestamp out of range can still be stored', () => {
  for (const sentAtMs of [Number.NaN, Number.POSITIVE_INFINITY, -1, 1e300]) {
    expect(toStored(delivered({ sentAtMs }), about).sentAtMs).toBeUndefined()
  }
})

test('R34: routing facts that a database cannot hold are made storable; body and headers are not touched', () => {
  const kept = toStored(delivered({ topic: 'a\0b', source: 'q\ud800' }), { ...about, type: 't\0' })
  expect([kept.topic, kept.queue, kept.type]).toEqual(['a\ufffdb', 'q\ufffd', 't\ufffd'])
})

test('R34: a damaged stored delivery comes back without headers instead of ending its consumer', () => {
  const kept = toStored(delivered({ headers: { a: 1 } }), about)
  for (const transport of ['', 'null', '{', '{"headers":{"a":1}}', '{"headers":{"$":"bigint","v":"x"}}']) {
    expect(retoStored({ ...kept, transport })).toMatchObject({ headers: {}, body: kept.body, topic: kept.topic })
  }
})

test('R34: a header nested deeper than any stack is kept down to a bound', () => {
  let deep: unknown = []
  for (let depth = 0; depth < 100_000; depth += 1) deep = [deep]
  const { headers } = retoStored(toStored(delivered({ headers: { deep, a: 1 } }), about))
  expect(headers['a']).toBe(1)
  expect(JSON.stringify(headers['deep'])).toMatch(/^\[{200}/)
})
