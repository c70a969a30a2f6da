/** A replay has the headers that belong to its body, although middleware has made new ones for its request. */
import { randomUUID } from 'node:crypto'
import { gzipSync, zstdCompressSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { idempotency } from '../../src/adapters/frameworks/fetch/index.ts'
import { createOnce } from '../../src/index.ts'
import { memory } from '../../tools/memory/store/index.ts'

async function replayOf(
  headers: Record<string, string>,
  body: string | Uint8Array<ArrayBuffer> = 'tea',
  accepted = '*',
): Promise<Headers> {
  const options = { scope: () => 'shop', operation: 'POST /', writes: 'none' } as const
  const route = idempotency(createOnce({ store: memory() }), options, () => new Response(body, { headers }))
  const sent = { 'idempotency-key': randomUUID(), 'accept-encoding': accepted }
  const post = () => route(new Request('http://127.0.0.1/', { method: 'POST', headers: sent }))
  await post()
  return (await post()).headers
}

const OF_BODY = [
  'content-digest',
  'repr-digest',
  'content-location',
  'content-range',
  'hx-redirect',
  'x-up-location',
  'x-accel-redirect',
]
const OF_PAGE = [
  'content-security-policy',
  'content-security-policy-report-only',
  'x-frame-options',
  'refresh',
  'reporting-endpoints',
]

test.each([
  ['text/html', [...OF_BODY, ...OF_PAGE]],
  ['image/svg+xml', [...OF_BODY, ...OF_PAGE]],
  ['application/json', OF_BODY],
])('a replay of %s has the headers that belong to it', async (type, expected) => {
  const names = [...OF_BODY, ...OF_PAGE, 'x-request-id']
  const headers = await replayOf({ 'content-type': type, ...Object.fromEntries(names.map((name) => [name, 'first'])) })
  expect(names.filter((name) => headers.get(name) === 'first')).toEqual(expected)
})

test('a replay that is decoded for its caller loses the digest of the encoded bytes', async () => {
  const stored = { 'content-encoding': 'gzip', 'content-digest': 'first' }
  const digestFor = async (accepted: string) =>
    (await replayOf(stored, new Uint8Array(gzipSync('tea')), accepted)).get('content-digest')
  expect([await digestFor('gzip'), await digestFor('identity')]).toEqual(['first', null])
})

test('a stored zstd response reaches a retry that accepts only gzip', async () => {
  const options = { scope: () => 'shop', operation: 'POST /', writes: 'none' } as const
  const respond = () => new Response(zstdCompressSync('tea'), { headers: { 'content-encoding': 'zstd' } })
  const route = idempotency(createOnce({ store: memory() }), options, respond)
  const key = randomUUID()
  const post = (accepted: string) =>
    route(
      new Request('http://127.0.0.1/', {
        method: 'POST',
        headers: { 'idempotency-key': key, 'accept-encoding': accepted },
      }),
    )
  await post('zstd')
  const [plain, compressed] = [await post('gzip'), await post('gzip, zstd')]
  expect([await plain.text(), plain.headers.get('content-encoding')]).toEqual(['tea', null])
  expect(compressed.headers.get('content-encoding')).toBe('zstd')
})
