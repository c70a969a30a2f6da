/**
 * Decompression: the content of a compressed request. A client that compresses again for its retry sends other bytes, because gzip
 * writes the time into them (RFC 1952, section 2.3.1).
 *
 * @module
 */

import { contentEncodings, linesOf, type RequestHeaders } from '../../fingerprint/request.ts'
import { decompress, decompressSync, isKnownCoding, isTooLarge } from '../../shared/content-codings.ts'

/** Each coding may cost the whole limit, and the sender chooses their number. */
const CODINGS_MAX = 2

/** undefined if the body is not compressed, is damaged, has an unknown coding, or inflates to more than `bytesMax`. */
export function decompressedRequest(
  headers: RequestHeaders,
  bytes: Uint8Array,
  bytesMax: number,
): Uint8Array | undefined {
  let content: Uint8Array | undefined
  try {
    for (const coding of codingsOf(headers)) content = decompressSync(coding, content ?? bytes, bytesMax)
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
      if (!isKnownCoding(coding)) return bytes
      content = await decompress(coding, content, bytesMax)
    }
    return content
  } catch (error) {
    return isTooLarge(error) ? 'too-large' : 'damaged'
  }
}

/** The outermost first. */
function codingsOf(headers: RequestHeaders): readonly string[] {
  const codings = contentEncodings(linesOf(headers, ['content-encoding']).get('content-encoding') ?? [])
  return codings.length > CODINGS_MAX ? [] : codings.reverse()
}
