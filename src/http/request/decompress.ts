/**
 * Decompression: the content of a compressed request. A client that compresses again for its retry sends other bytes, because gzip
 * writes the time into them (RFC 1952, section 2.3.1).
 *
 * @module
 */

import zlib from 'node:zlib'
import { contentEncodings, linesOf, type RequestHeaders } from '../../fingerprint/request.ts'
import { util } from '../../shared/node-util.ts'

/** Each coding may cost the whole limit, and the sender chooses their number. */
const CODINGS_MAX = 2

type Method = 'unzip' | 'inflateRaw' | 'brotliDecompress'

/** undefined if the body is not compressed, is damaged, has an unknown coding, or inflates to more than `bytesMax`. */
export function decompressedRequest(
  headers: RequestHeaders,
  bytes: Uint8Array,
  bytesMax: number,
): Uint8Array | undefined {
  let content: Uint8Array | undefined
  try {
    for (const coding of codingsOf(headers)) {
      const input = content ?? bytes
      const method = methodOf(coding, input)
      if (method === undefined) return undefined
      content = outputOf(method, input, zlib[`${method}Sync`](input, { maxOutputLength: bytesMax, info: true }))
    }
    return content
  } catch {
    return undefined
  }
}

/**
 * Inflates outside the event loop, because a webhook's limit is high and its sender is not known yet.
 * Returns `bytes` themselves for an unknown coding, because some senders put their charset into the header.
 */
export async function decompressedPost(
  headers: RequestHeaders,
  bytes: Uint8Array,
  bytesMax: number,
): Promise<Uint8Array | 'too-large' | 'damaged'> {
  let content = bytes
  try {
    for (const coding of codingsOf(headers)) {
      const method = methodOf(coding, content)
      if (method === undefined) return bytes
      const inflate = util.promisify<Uint8Array, zlib.ZlibOptions, unknown>(zlib[method])
      content = outputOf(method, content, await inflate(content, { maxOutputLength: bytesMax, info: true }))
    }
    return content
  } catch (error) {
    return (error as { readonly code?: unknown }).code === 'ERR_BUFFER_TOO_LARGE' ? 'too-large' : 'damaged'
  }
}

/** The outermost first. */
function codingsOf(headers: RequestHeaders): readonly string[] {
  const codings = contentEncodings(linesOf(headers, ['content-encoding']).get('content-encoding') ?? [])
  return codings.length > CODINGS_MAX ? [] : codings.reverse()
}

function methodOf(coding: string, [first = 0]: Uint8Array): Method | undefined {
  // Some clients omit zlib's header, whose first byte ends with 8.
  if (coding === 'deflate') return first % 16 === 8 ? 'unzip' : 'inflateRaw'
  if (coding === 'br') return 'brotliDecompress'
  return coding === 'gzip' || coding === 'x-gzip' ? 'unzip' : undefined
}

/** Only `unzip` has a checksum. The others ignore bytes after their end, so the beginning of a plain text could pass. */
function outputOf(method: Method, input: Uint8Array, result: unknown): Uint8Array {
  const { buffer, engine } = result as { readonly buffer: Uint8Array; readonly engine: zlib.Zlib }
  if (method !== 'unzip' && engine.bytesWritten < input.byteLength) throw new RangeError('bytes follow the content')
  return buffer
}
