/** The kit's headers and reasons. */
import { expect, test } from 'vitest'
import { deliveryOf, headersOf, headerText, reasonOf } from '../../../../src/adapters/brokers/index.ts'
import { message } from '../../../../tools/conformance/broker/scene.ts'

const NATIVE = { body: new Uint8Array(), source: 'q', topic: 'native', messageId: 'native', redelivered: false }

test("our headers win over the broker's fields, and a copied ordering key is removed", () => {
  const sent = message('order.paid', { headers: { 'eo-ordering-key': 'of another message' } })
  expect(deliveryOf({ ...NATIVE, headers: headersOf(sent) })).toMatchObject({
    messageId: sent.id,
    topic: 'order.paid',
    type: 'order.paid',
    sentAtMs: sent.createdAtMs,
    orderingKey: undefined,
  })
  expect(deliveryOf({ ...NATIVE, headers: {} })).toMatchObject({
    messageId: 'native',
    type: undefined,
    sentAtMs: undefined,
  })
})

test('a header is text, UTF-8 or the last of a list; other bytes are no text, so two binary ids never become one', () => {
  const values = ['a', Buffer.from('xä').subarray(1), ['a', Buffer.from('b')], '', 7, Uint8Array.of(0xff, 1)]
  expect(values.map(headerText)).toEqual(['a', 'ä', 'b', undefined, undefined, undefined])
})

test.for([
  [Object.assign(new AggregateError([]), { code: 'ECONNREFUSED' }), 'ECONNREFUSED'],
  [new AggregateError([new Error('first'), new Error('last')]), 'last'],
  [new Error('a\nb'), 'a b'],
  [new Error('bad URL amqp://ann:p@ss@127.0.0.1:1/x'), 'bad URL amqp://127.0.0.1:1/x'],
  [new Error('SharedAccessKeyName=a;SharedAccessKey=secret=;x'), 'SharedAccessKeyName=a;SharedAccessKey=;x'],
  ['text', 'unknown error'],
] as const)('a reason is one line without credentials, also for errors without a message: %#', ([error, reason]) => {
  expect(reasonOf(error)).toBe(reason)
})
