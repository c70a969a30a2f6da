/** A message is read in the charset that its sender declares, and invalid bytes never reach a handler. */
import { gzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { toDelivery } from '../../../src/adapters/brokers/sqs/message.ts'
import type { Delivery } from '../../../src/contracts/broker/contract.ts'
import { incoming } from '../../../src/domain/inbox/hosted/incoming.ts'
import { contentFingerprint } from '../../../src/domain/inbox/message/content-fingerprint.ts'
import { type EnvelopeSettings, examine } from '../../../src/domain/inbox/message/envelope.ts'
import { retoStored } from '../../../src/domain/inbox/message/stored-delivery.ts'
import { delivered } from '../../support/scenes/delivered.ts'

const latin1 = (text: string) => Buffer.from(text, 'latin1')
const utf16 = (text: string) => Buffer.from(text, 'utf16le')
const json = (charset: string, body: Buffer) => ({ contentType: `application/json; charset=${charset}`, body })

function envelope(parts: Partial<Delivery>, own: Partial<EnvelopeSettings> = {}) {
  const unset = { identify: undefined, typeOf: undefined, contentOf: undefined, orderBy: undefined }
  const examined = examine(delivered(parts), { consumer: 'a', decode: 'json', inflatedBytesMax: 999, ...unset, ...own })
  if ('reason' in examined) throw new Error(examined.error)
  return examined
}

test.for<[string, Partial<Delivery>, string]>([
  ['ISO-8859-1', json('"ISO-8859-1"', latin1('"Müller"')), 'Müller'],
  ['Windows-1252', json('windows-1252', latin1('"5 \x80"')), '5 €'],
  ['UTF-16 with a mark', { body: utf16('\ufeff"é🎉"') }, 'é🎉'],
  ['UTF-16 without a mark, big end first', json('UTF-16', utf16('"é"').swap16()), 'é'],
  ['GBK that is valid UTF-8 too', json('gbk', latin1('"\xd0\xbb"')), '谢'],
  ["Spring's encoding", { contentEncoding: 'gzip:ISO-8859-1', body: gzipSync(latin1('"é"')) }, 'é'],
  ['UTF-8 that is called ISO-8859-1', json('iso-8859-1', Buffer.from('"é"')), 'é'],
  ['UTF-8 under an invented name', json('utf8mb4', Buffer.from('"é"')), 'é'],
])('%s is decoded, also after the message was stored', ([, parts, text]) => {
  const { message, stored } = envelope(parts)
  expect(message.body).toBe(text)
  expect(envelope(retoStored(stored()), { decode: 'text' }).message.body).toBe(`"${text}"`)
  expect(envelope(parts, { decode: 'bytes' }).message.body).toBe(parts.body)
})

test.for<Partial<Delivery>>([
  { body: latin1('"é"') },
  json('utf-8', latin1('"é"')),
  json('us-ascii', latin1('"é"')),
  json('unknown', latin1('"é"')),
  json('shift_jis', latin1('"\x81')),
  json('utf-16le', latin1('"\0a')),
  json('utf-32', latin1('1\0\0\0')),
])('invalid bytes are undecodable (%#)', (parts) => {
  expect(() => envelope(parts, { decode: 'text' }).message.body).toThrow(/bytes is not (UTF-8|text in its declared)/)
})

test('text that begins like zlib, and XML that declares its encoding, are decoded', () => {
  const text = (parts: Partial<Delivery>) => envelope(parts, { decode: 'text' }).message.body
  expect(text({ contentType: 'text/plain; charset=latin1', body: latin1('HK é') })).toBe('HK é')
  const xml = '<?xml version="1.0" encoding="ISO-8859-1"?><a>é</a>'
  expect(text({ body: latin1(xml) })).toBe(xml)
})

test('the fingerprint stays that of the bytes, and ignoreMembers reads the text', () => {
  const sent = (at: number) => json('latin1', latin1(`{"name":"é","at":${at}}`))
  expect(envelope(sent(1)).mark.fingerprint).toEqual(contentFingerprint(delivered(sent(1))))
  const [first, second] = [1, 2].map((at) => envelope(sent(at), { ignoreMembers: ['at'] }).mark.fingerprint)
  expect(first).toEqual(second)
})

test('a body that came as a string is not decoded again', () => {
  const contentType = 'application/json; charset=shift_jis'
  const messageAttributes = { contentType: { stringValue: contentType }, MessageId: { stringValue: 'a' } }
  expect(envelope(toDelivery({ body: '"円"', messageAttributes }, 'queue')).message.body).toBe('円')
  expect(envelope(incoming('inbox', { id: 'a', body: '"円"', contentType })).message.body).toBe('円')
})
