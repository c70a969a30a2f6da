/**
 * Compression: inflates the untrusted body of a message, within a bound.
 *
 * @module
 */

import { isUtf8 } from 'node:buffer'
import { crc32, inflateRawSync } from 'node:zlib'
import type { Delivery } from '../../../contracts/broker/contract.ts'
import { headerText } from '../../../contracts/broker/read-relay-headers.ts'
import { charsetOf } from '../../../shared/charset.ts'
import { codingByHeader, decompressSync, isKnownCoding, isTooLarge } from '../../../shared/content-codings.ts'
import { fittingHeap, readJson, UndecodableBody } from './body.ts'

export interface BodySettings {
  readonly decode: 'json' | 'text' | 'bytes' | ((...given: never) => unknown)
  readonly inflatedBytesMax: number
  readonly unwrap?: boolean | undefined
}

/** Celery's names for codings of HTTP. */
const OTHER_NAMES: Readonly<Record<string, string>> = { zlib: 'gzip', brotli: 'br' }
/** Apart from `zip`, these are only listed for a precise reason in quarantine. */
const OTHER_FORMATS = ['zip', 'bz2', 'bzip2', 'lz4', 'lzma', 'snappy', 'xz']

/**
 * Returns the inflated body, or `delivery.body` itself if it is not compressed.
 *
 * @throws {UndecodableBody} The body is damaged, too large, or in a format that is not supported.
 */
export function inflatedBody(
  delivery: Pick<Delivery, 'body' | 'headers' | 'contentEncoding'> & Partial<Pick<Delivery, 'contentType'>>,
  { decode, inflatedBytesMax }: BodySettings,
): Uint8Array {
  const { body, headers } = delivery
  const named =
    formatNamed(delivery.contentEncoding) ??
    formatNamed(headers['compression']) ??
    formatNamed(headers['content-encoding'] ?? headers['Content-Encoding'])
  // Earlier releases stored no encoding with a quarantined message, so the first bytes count too. Not for a function:
  // Protobuf's field 1 with the value 29 looks like zlib.
  const format = named ?? (typeof decode === 'function' ? undefined : codingByHeader(body))
  if (format === undefined) return body
  // A service that inflates and forwards a message often keeps its properties.
  if (named === undefined ? isUtf8(body) : isJson(body)) return body
  const coding = OTHER_NAMES[format] ?? format
  let problem = 'is not supported'
  try {
    if (isKnownCoding(coding)) return decompressSync(coding, body, inflatedBytesMax)
    if (format === 'zip')
      return onlyZipEntry(Buffer.from(body.buffer, body.byteOffset, body.byteLength), inflatedBytesMax)
  } catch (error) {
    problem = isTooLarge(error) ? `inflates to more than ${inflatedBytesMax} bytes (inflatedBytesMax)` : 'is damaged'
  }
  // Text may begin like zlib, for example with `HK`.
  const isDeclaredText = named === undefined && format === 'zlib' && charsetOf(delivery.contentType) !== undefined
  if (decode === 'text' && (isUtf8(body) || (isDeclaredText && problem === 'is damaged'))) return body
  throw new UndecodableBody(`a ${format} body of ${body.byteLength} bytes ${problem}`)
}

/** Spring adds the character set (`gzip:UTF-8`, `gzip, UTF-8`), and Celery writes a media type (`application/x-gzip`). */
function formatNamed(encoding: unknown): string | undefined {
  return headerText(encoding)
    ?.toLowerCase()
    .split(/[:,;]/, 4)
    .map((part) => part.trim().replace(/^(?:application\/)?(?:x-)?/, ''))
    .find((name) => isKnownCoding(name) || Object.hasOwn(OTHER_NAMES, name) || OTHER_FORMATS.includes(name))
}

function isJson(bytes: Uint8Array): boolean {
  if (!isUtf8(bytes)) return false
  try {
    readJson(fittingHeap(bytes))
    return true
  } catch {
    return false
  }
}

const ZIP_END_BYTES = 22
const ZIP_ENTRY_BYTES = 30

/** Spring's ZipPostProcessor writes an archive with one deflated file. Offsets: PKWARE's APPNOTE, section 4.3. */
function onlyZipEntry(bytes: Buffer, bytesMax: number): Uint8Array {
  const end = bytes.subarray(-ZIP_END_BYTES)
  const entries = end.readUInt16LE(10)
  const directory = bytes.subarray(end.readUInt32LE(16))
  const start = ZIP_ENTRY_BYTES + bytes.readUInt16LE(26) + bytes.readUInt16LE(28)
  const content = inflateRawSync(bytes.subarray(start), { maxOutputLength: bytesMax })
  if (entries !== 1 || crc32(content) !== directory.readUInt32LE(16)) throw new Error('not one intact file')
  return content
}
