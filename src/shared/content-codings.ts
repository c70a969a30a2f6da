/**
 * Content codings: the compressions that requests, stored responses and messages may have (RFC 9110, section 8.4.1).
 *
 * @module
 */

import zlib from 'node:zlib'
import { util } from './node-util.ts'

type Method = 'unzip' | 'inflateRaw' | 'brotliDecompress' | 'zstdDecompress'

/** `unzip` reads the headers of gzip and of zlib, which senders mix up. Some senders of `deflate` omit the header. */
const CODINGS: ReadonlyMap<string, (bytes: Uint8Array) => Method> = new Map<string, (bytes: Uint8Array) => Method>([
  ['gzip', () => 'unzip'],
  ['x-gzip', () => 'unzip'],
  ['deflate', (bytes) => (codingByHeader(bytes) === undefined ? 'inflateRaw' : 'unzip')],
  ['br', () => 'brotliDecompress'],
  ['zstd', () => 'zstdDecompress'],
])

export function isKnownCoding(coding: string): boolean {
  return CODINGS.has(coding)
}

/** @throws The coding is unknown, the bytes are damaged, or the content exceeds `bytesMax` (`isTooLarge`). */
export function decompressSync(coding: string, bytes: Uint8Array, bytesMax: number): Uint8Array {
  const method = methodOf(coding, bytes)
  return contentOf(method, bytes, zlib[`${method}Sync`](bytes, { maxOutputLength: bytesMax, info: true }))
}

/** As `decompressSync`, outside the event loop. */
export async function decompress(coding: string, bytes: Uint8Array, bytesMax: number): Promise<Uint8Array> {
  const method = methodOf(coding, bytes)
  const inflate = util.promisify<Uint8Array, zlib.ZlibOptions, unknown>(zlib[method] as typeof zlib.unzip)
  return contentOf(method, bytes, await inflate(bytes, { maxOutputLength: bytesMax, info: true }))
}

export function isTooLarge(error: unknown): boolean {
  return (error as { readonly code?: unknown }).code === 'ERR_BUFFER_TOO_LARGE'
}

/** @see RFC 1952 section 2.3.1, RFC 1950 section 2.2. */
export function codingByHeader([first = 0, second = 0]: Uint8Array): 'gzip' | 'zlib' | undefined {
  if (first === 0x1f && second === 0x8b) return 'gzip'
  return (first & 0x8f) === 0x08 && (first * 256 + second) % 31 === 0 ? 'zlib' : undefined
}

function methodOf(coding: string, bytes: Uint8Array): Method {
  const method = CODINGS.get(coding)?.(bytes)
  if (method === undefined) throw new RangeError('the coding is not supported')
  return method
}

/** Only `unzip` always has a checksum. The others ignore bytes after their end, so the beginning of a plain text could pass. */
function contentOf(method: Method, input: Uint8Array, result: unknown): Uint8Array {
  const { buffer, engine } = result as { readonly buffer: Uint8Array; readonly engine: zlib.Zlib }
  if (method !== 'unzip' && engine.bytesWritten < input.byteLength) throw new RangeError('bytes follow the content')
  return buffer
}
