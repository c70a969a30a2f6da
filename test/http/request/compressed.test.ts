/** A guard in front of the parser compares the content of a compressed request. */
import { randomUUID } from 'node:crypto'
import { brotliCompressSync, deflateRawSync, deflateSync, gzipSync, zstdCompressSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'

const ORDER = '{"cents":4200,"at":1}'

type Options = Pick<Parameters<typeof idempotency>[1], 'bodyBytesMax' | 'ignoreMembers' | 'fingerprint'>

function gzipAt(seconds: number, text: string): Buffer {
  const bytes = gzipSync(text)
  bytes.writeUInt32LE(seconds, 4)
  return bytes
}

/** Sends with one key, and answers `201`, `201 replayed` or another status. */
function shop() {
  const once = createOnce({ store: memory(), quiet: true })
  const key = randomUUID()
  return async (coding: string, body: Buffer, options: Options = {}, type = 'application/json') => {
    const common = { scope: () => 'acme', operation: 'order', writes: 'none' } as const
    const route = idempotency(once, { ...common, ...options }, () => new Response(null, { status: 201 }))
    const headers = {
      'idempotency-key': key,
      'content-type': type,
      ...(coding && { 'content-encoding': coding }),
    }
    const response = await route(new Request('http://127.0.0.1/orders', { method: 'POST', headers, body }))
    return `${response.status}${response.headers.has('idempotent-replayed') ? ' replayed' : ''}`
  }
}

test('a retry in any compression, or in none, is the same request, and another content is not', async () => {
  const send = shop()
  expect(await send('gzip', gzipAt(1, ORDER))).toBe('201')
  for (const [coding, body] of [
    ['gzip', gzipAt(2, ORDER)],
    ['deflate', deflateSync(ORDER)],
    ['deflate', deflateRawSync(ORDER)],
    ['BR', brotliCompressSync(ORDER)],
    ['zstd', zstdCompressSync(ORDER)],
    ['gzip, br', brotliCompressSync(gzipAt(3, ORDER))],
    ['identity', Buffer.from(ORDER)],
  ] as const) {
    expect(await send(coding, body), coding).toBe('201 replayed')
  }
  expect(await send('gzip', gzipAt(1, '{"cents":1,"at":1}'))).toBe('422')
  expect(await send('gzip', gzipAt(1, ORDER).subarray(0, -4))).toBe('422')
})

test('ignoreMembers applies to the content', async () => {
  const send = shop()
  await send('gzip', gzipSync(ORDER), { ignoreMembers: ['at'] })
  expect(await send('gzip', gzipSync('{"cents":4200,"at":2}'), { ignoreMembers: ['at'] })).toBe('201 replayed')
})

test('content above bodyBytesMax is compared by its bytes, as in earlier releases, and such a record stays valid', async () => {
  const send = shop()
  const large = ORDER + ' '.repeat(1_000)
  expect(await send('gzip', gzipAt(1, large), { bodyBytesMax: 100 })).toBe('201')
  expect(await send('gzip', gzipAt(2, large), { bodyBytesMax: 100 })).toBe('422')
  expect(await send('gzip', gzipAt(1, large))).toBe('201 replayed')
})

test('a zstd request that was compared by its bytes, as in 0.7.0, is still recognised', async () => {
  const send = shop()
  const body = zstdCompressSync(ORDER + ' '.repeat(1_000))
  expect(await send('zstd', body, { bodyBytesMax: 100 })).toBe('201')
  expect(await send('zstd', body)).toBe('201 replayed')
})

test.for([
  ['gzip', gzipSync, 1_000],
  ['identity', (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le'), 1_000],
  ['gzip', (text: string) => gzipSync(text + ' '.repeat(1_000)), 100],
] as const)('the option fingerprint tells two amounts apart in %s (%#)', async ([coding, encode, bodyBytesMax]) => {
  const send = shop()
  const options: Options = {
    bodyBytesMax,
    fingerprint: (_, body) => ({ fields: { cents: Object(body.json()).cents } }),
  }
  expect(await send(coding, encode(ORDER), options)).toBe('201')
  expect(await send(coding, encode(ORDER), options)).toBe('201 replayed')
  expect(await send(coding, encode('{"cents":1,"at":1}'), options)).toBe('422')
  const later = await send(coding, encode('{"cents":4200,"at":2}'), options)
  expect(later).toBe(bodyBytesMax === 100 ? '422' : '201 replayed')
})

test.for<[string, (text: string) => Buffer]>([
  ['application/json', (text) => Buffer.from(text, 'latin1')],
  ['text/plain', (text) => Buffer.from(text, 'latin1')],
  ['application/json; charset=utf-32le', (text) => Buffer.from(text.replace('ü', 'u').replaceAll(/./g, '$&\0\0\0'))],
  ['text/plain; charset=utf-32be', (text) => Buffer.from(text.replace('ü', 'u').replaceAll(/./g, '\0\0\0$&'))],
  ['text/plain; charset=utf-16be', (text) => Buffer.from(text, 'utf16le').swap16()],
  ['text/plain; charset=utf-7', (text) => Buffer.from(text.replace('{', '+AHs-'))],
  ['application/json; charset=utf-7', (text) => Buffer.from(text.replaceAll('"', '+ACI-'))],
])('the option fingerprint tells two amounts apart in JSON that only a parser reads: %s', async ([type, encode]) => {
  const send = shop()
  const options: Options = { fingerprint: (_, body) => ({ fields: { cents: Object(body.json()).cents } }) }
  const order = (cents: number) => send('', encode(`{"cents":${cents},"name":"Müller"}`), options, type)
  expect([await order(1), await order(1), await order(2)]).toEqual(['201', '201 replayed', '422'])
})
