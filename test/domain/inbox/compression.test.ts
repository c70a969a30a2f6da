/** Compressed bodies: their formats, their bound, and the recognition of their repeats. */
import { brotliCompressSync, deflateRawSync, deflateSync, gzipSync, zstdCompressSync } from 'node:zlib'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { Delivery } from '../../../src/contracts/broker/contract.ts'
import { type EnvelopeSettings, examine } from '../../../src/domain/inbox/message/envelope.ts'
import { retoStored } from '../../../src/domain/inbox/message/stored-delivery.ts'
import { delivered } from '../../support/scenes/delivered.ts'
import { openScene, type SceneOptions, STORES } from '../../support/scenes/inbox.ts'

const ORDER = Buffer.from('{"orderId":7}')
const GZIP = gzipSync(ORDER)
/** Written as a stream, as Java does: the checksum follows the data. */
const ZIP = Buffer.from(
  'UEsDBBQACAAIADmamV0AAAAAAAAAAAAAAAAEAAAAYW1xcKtWyi9KSS3yTFGyMq8FAFBLBwiDaDGsDwAAAA0AAABQSwECFAMUAAgACAA5mpldg2gxrA8AAAANAAAABAAAAAAAAAAAAAAAgAEAAAAAYW1xcFBLBQYAAAAAAQABADIAAABBAAAAAAA=',
  'base64',
)
const LARGE = Buffer.from(JSON.stringify({ orderId: 7, note: ' '.repeat(2_000) }))

function envelope(parts: Partial<Delivery>, own: Partial<EnvelopeSettings> = {}) {
  const unset = { identify: undefined, typeOf: undefined, contentOf: undefined, orderBy: undefined }
  const settings = { consumer: 'billing', decode: 'json', inflatedBytesMax: 1_000, ...unset, ...own } as const
  const examined = examine(delivered(parts), settings)
  if ('reason' in examined) throw new Error(examined.error)
  return examined
}

test.each<[string, Partial<Delivery>]>([
  ['gzip', { contentEncoding: 'gzip', body: GZIP }],
  ['deflate', { contentEncoding: 'deflate', body: deflateSync(ORDER) }],
  ['deflate without a header', { contentEncoding: 'deflate', body: deflateRawSync(ORDER) }],
  ['br', { contentEncoding: 'BR', body: brotliCompressSync(ORDER) }],
  ['zstd', { contentEncoding: 'zstd', body: zstdCompressSync(ORDER) }],
  ["Spring's gzip", { contentEncoding: 'gzip:UTF-8', body: GZIP }],
  ["Spring's zip", { contentEncoding: 'zip, UTF-8', body: ZIP }],
  [
    "Celery's gzip",
    { contentEncoding: 'utf-8', headers: { compression: 'application/x-gzip' }, body: deflateSync(ORDER) },
  ],
  ["Celery's brotli", { headers: { compression: 'application/x-brotli' }, body: brotliCompressSync(ORDER) }],
  ['gzip without a name', { body: GZIP }],
  ['a plain body that is called gzip', { contentEncoding: 'gzip', body: ORDER }],
  ['a character set', { contentEncoding: 'UTF-8', body: ORDER }],
])('%s is read as JSON and as text, also after it was stored, and has the fingerprint of its content', (_, parts) => {
  const { message, mark, stored } = envelope(parts)
  expect(message.body).toEqual({ orderId: 7 })
  expect(message.bytes).toBe(parts.body)
  expect(mark.fingerprint).toEqual(envelope({ body: ORDER }).mark.fingerprint)
  expect(envelope(retoStored(stored()), { decode: 'text' }).message.body).toBe('{"orderId":7}')
  const { body, contentEncoding } = envelope(retoStored(stored()), { decode: 'bytes' }).message
  expect({ body, contentEncoding }).toEqual({ body: parts.body, contentEncoding: parts.contentEncoding })
})

test.each<[string, Uint8Array, RegExp]>([
  ['gzip', gzipSync(LARGE), /gzip body of \d+ bytes inflates to more than 1000 bytes \(inflatedBytesMax\)/],
  ['deflate', deflateRawSync(LARGE), /inflates to more than 1000/],
  ['br', brotliCompressSync(LARGE), /inflates to more than 1000/],
  ['gzip', GZIP.subarray(0, -4), /gzip body of \d+ bytes is damaged/],
  ['gzip', Buffer.from('no gzip'), /is damaged/],
  ['zip', Buffer.from(ZIP).fill(0x31, 40, 41), /is damaged/],
  ['zstd', zstdCompressSync(LARGE), /inflates to more than 1000/],
  ['zstd', zstdCompressSync(ORDER).subarray(0, -1), /is damaged/],
  ['xz', Buffer.from([0xfd, 0x37, 0x7a, 0x58]), /xz body of 4 bytes is not supported/],
])('a %s body that cannot be inflated is undecodable, with the reason (%#)', (contentEncoding, body, reason) => {
  const { message } = envelope({ contentEncoding, body })
  expect(() => message.body).toThrow(reason)
  expect(message.undecodable).toBeDefined()
})

test('identify and a structured CloudEvent find the id in a compressed body', () => {
  const identify: EnvelopeSettings['identify'] = (_, body) => String((body() as { orderId: number }).orderId)
  expect(envelope({ contentEncoding: 'gzip', body: GZIP }, { identify }).mark.messageId).toBe('7')
  const body = gzipSync(JSON.stringify({ specversion: '1.0', id: 'e-1', source: '/shop', type: 'paid', data: 1 }))
  const { message } = envelope({ contentType: 'application/cloudevents+json', contentEncoding: 'gzip', body })
  expect([message.id, message.type, message.body]).toEqual(['e-1', 'paid', 1])
})

describe.each(Object.entries(STORES))('on %s', (_, harness) => {
  const headers = { compression: 'application/x-gzip' }

  test('a repeat is a duplicate in any compression, also of a mark with the fingerprint of compressed bytes', async () => {
    const scene = await openScene(harness)
    onTestFinished(() => scene.close())
    const consume = async (options: SceneOptions, ...messages: [string, Uint8Array][]) => {
      const consumer = await scene.consume({ concurrency: 1, ...options })
      await scene.publish(...messages.map(([id, payload]) => ({ id, payload, headers })))
      await scene.settled()
      await consumer.stop()
    }
    // With `bytes` the mark is the one that earlier releases stored for every `decode`.
    await consume({ decode: 'bytes' }, ['old', GZIP])
    await consume({}, ['old', GZIP], ['new', GZIP], ['new', deflateSync(ORDER)], ['new', ORDER], ['old', gzipSync('1')])
    await consume({ handleBatch: () => {} }, ['old', GZIP], ['new', GZIP])
    expect([await scene.applied('old'), await scene.applied('new')]).toEqual([1, 1])
    expect([scene.reported('duplicate').length, scene.reported('mismatch').length]).toEqual([5, 1])
  })

  test('a body over inflatedBytesMax is quarantined, and is applied after a redrive with a higher bound', async () => {
    const scene = await openScene(harness)
    onTestFinished(() => scene.close())
    const bodies: unknown[] = []
    const handle: SceneOptions['handle'] = ({ message }) => bodies.push(message.body)
    const strict = await scene.consume({ handle, inflatedBytesMax: 1_000 })
    await scene.publish({ payload: gzipSync(LARGE), headers })
    await scene.settled()
    await strict.stop()
    const entries = await scene.inbox.listQuarantine({ limit: 10 })
    expect(entries).toMatchObject([{ reason: 'undecodable', lastError: expect.stringContaining('inflatedBytesMax') }])
    const ids = entries.map(({ id }) => id)
    await scene.inbox.redrive(ids, { actor: 'ann', reason: 'bound raised', override: false })
    await (await scene.consume({ handle })).drain({ quietMs: 0 })
    expect(bodies).toMatchObject([{ orderId: 7 }])
  })
})
