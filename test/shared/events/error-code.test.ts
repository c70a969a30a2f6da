import { expect, test } from 'vitest'
import { reasonOf } from '../../../src/shared/events/error-code.ts'

const withCode = (code: unknown) => Object.assign(new RangeError('ann@example.com'), { code })

test('the reason of an error is its code or its class, never its text or an id', () => {
  const unreadable = new Proxy({}, { get: () => expect.unreachable() })
  const errors = [
    withCode('ECONNRESET'),
    withCode('23505'),
    withCode('ORDER_4711'),
    withCode(7),
    'ann',
    null,
    unreadable,
  ]
  expect(errors.map(reasonOf)).toEqual(['ECONNRESET', '23505', 'RangeError', 'RangeError', 'Error', 'Error', 'Error'])
})
