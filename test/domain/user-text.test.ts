import { expect, test } from 'vitest'
import { encodeJob } from '../../src/domain/job/payload/encode-job.ts'
import { jsonPayload } from '../../src/domain/outbox/json-payload.ts'
import { fingerprintBytes } from '../../src/fingerprint/fingerprint.ts'
import { canonicalJson } from '../../src/index.ts'
import { stores } from '../support/harnesses/stores.ts'
import { userTextCases } from './user-text.cases.ts'

for (const [name, harness] of Object.entries(stores())) userTextCases(name, harness)

test('half an emoji is written as its escape, and JSON that was sent with one keeps the fingerprint of its bytes', () => {
  expect(canonicalJson({ '\udf89': 'a\ud83c' })).toBe('{"\\udf89":"a\\ud83c"}')
  expect(fingerprintBytes(Buffer.from('["\\ud83c"]')).mode).toBe('raw')
})

test('only a job with a long integer is stored with `exactKey` in place of `key`', () => {
  expect(encodeJob('key', { id: 9007199254740993n }, 100)).toBe('{"exactKey":"key","payload":{"id":9007199254740993}}')
  expect(encodeJob('key', ['9007199254740993', 2 ** 60], 100)).toBe(
    '{"key":"key","payload":["9007199254740993",1152921504606847000]}',
  )
})

test.for([7n, 9007199254740994n, 10n ** 10_000n])(
  'a BigInt that would not be read back as one is refused (%#)',
  (id) => {
    expect(() => jsonPayload({ id })).toThrow('at $.id is a BigInt')
    expect(() => encodeJob('key', { id }, 20_000)).toThrow('a bigint at payload.id')
  },
)

test("a long integer stays a number of JSON despite the application's BigInt.prototype.toJSON", ({
  onTestFinished,
}) => {
  Reflect.set(BigInt.prototype, 'toJSON', () => 'text')
  onTestFinished(() => void Reflect.deleteProperty(BigInt.prototype, 'toJSON'))
  expect(jsonPayload([9007199254740993n])).toBe('[9007199254740993]')
})
