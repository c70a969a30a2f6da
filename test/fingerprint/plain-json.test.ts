/** The short way to a request's fingerprint, compared with the general one. */
import { expect, test } from 'vitest'
import { CANONICAL_BYTES_MAX } from '../../src/fingerprint/fingerprint.ts'
import { plainJsonFingerprint } from '../../src/fingerprint/plain-json.ts'
import { requestFingerprint } from '../../src/fingerprint/request.ts'
import { fc } from '../support/seeded-fast-check.ts'
import { choose, json, respelled } from './spelling.ts'

const JSON_TYPE = { 'content-type': 'application/json' }

const usual = fc.record({
  method: fc.constantFrom('POST', 'PATCH', 'PUT', 'DELETE'),
  target: fc
    .tuple(
      fc.constantFrom('', 'https://shop.test:8443'),
      fc.oneof(
        fc.stringMatching(/^\/[\w/%#.:-]{0,40}$/),
        fc.nat(254).map((length) => `/${'a'.repeat(length)}`),
      ),
      fc.constantFrom('', '?'),
    )
    .map((parts) => parts.join('')),
  headers: fc
    .constantFrom('application/json', 'application/json; charset=utf-8', 'Application/JSON;charset=UTF-8')
    .map((type) => ({ accept: '*/*', 'content-type': type }))
    .chain((headers) => fc.constantFrom(headers, new Headers(headers))),
  body: fc.tuple(json, choose).map(([value, pick]) => Buffer.from(respelled(value, pick))),
  contentDecoded: fc.boolean(),
})

const unusual = fc.oneof(
  fc.record({ method: fc.constantFrom('post', 'GET') }),
  fc.record({ target: fc.constantFrom('/o?a=1', '/o?&', '/ü', '/€', 'http://shop.test', `/${'a'.repeat(255)}`) }),
  fc.record({ target: fc.string({ unit: 'binary', minLength: 1 }) }),
  fc.record({
    headers: fc
      .constantFrom<Record<string, string>>(
        {},
        { 'content-type': 'application/json; charset=utf-16' },
        { 'content-type': 'application/json; version=2' },
        { 'content-type': 'application/json-patch+json' },
        { ...JSON_TYPE, 'Content-Type': 'text/plain' },
        { ...JSON_TYPE, 'content-encoding': 'gzip' },
        { ...JSON_TYPE, 'Content-Encoding': 'br' },
      )
      .chain((headers) => fc.constantFrom(headers, new Headers(headers), Object.entries(headers))),
  }),
  fc.record({ body: fc.uint8Array() }),
  fc.record({
    body: fc
      .constantFrom('', '{"a":1,"a":2}', '9007199254740993', '\ufeff1', `"${'a'.repeat(CANONICAL_BYTES_MAX - 1)}"`)
      .map((text) => Buffer.from(text)),
  }),
)

test('a usual JSON request takes the short way, and gets the general fingerprint', () => {
  fc.assert(
    fc.property(usual, (request) => {
      const general = requestFingerprint(request)
      fc.pre(general.mode === 'canonical')
      expect(plainJsonFingerprint(request, request.body)).toEqual(general)
    }),
    { numRuns: 500 },
  )
})

test('a request with one unusual part gets the general fingerprint or none', () => {
  fc.assert(
    fc.property(usual, unusual, (base, change) => {
      const request = { ...base, ...change }
      const short = plainJsonFingerprint(request, request.body)
      if (short !== undefined) expect(short).toEqual(requestFingerprint(request))
    }),
    { numRuns: 1_500 },
  )
})
