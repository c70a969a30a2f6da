/**
 * Charset: decodes the bytes of a sender as text, and never replaces a byte. With U+FFFD, `Müller` and `Möller` would be one name.
 *
 * @module
 */

import { isUtf8 } from 'node:buffer'

const CHARSET = /(;\s*charset\s*=\s*)"?([^\s";]+)"?/i
const XML_ENCODING = /^<\?xml\s[^>]*\bencoding\s*=\s*["']([\w.:-]+)/
const DECLARATION_BYTES_MAX = 200
/** The Encoding Standard takes ASCII for Windows-1252, and would so accept every byte. */
const PART_OF_UTF8 = /^(?:utf-?8|(?:us-)?ascii)$/i

/** The parameter `charset` of a media type. */
export function charsetOf(contentType: string | undefined): string | undefined {
  return contentType?.match(CHARSET)?.[2]
}

/** The type of a body that came as a string, and is UTF-8 now, whichever charset it had at its sender. */
export function asUtf8Type(contentType: string | undefined): string | undefined {
  return contentType?.replace(CHARSET, (whole, start: string, name: string) =>
    PART_OF_UTF8.test(name) ? whole : `${start}utf-8`,
  )
}

/**
 * The text in UTF-8; `bytes` themselves if they are UTF-8 already. A byte order mark decides first, then `charset`, then the
 * declaration of an XML document that is not UTF-8.
 *
 * @returns undefined if the bytes are invalid in their charset, or that charset is unknown.
 */
export function inUtf8(bytes: Uint8Array, charset: string | undefined): Uint8Array | undefined {
  const isValid = isUtf8(bytes)
  const name = markedCharset(bytes) ?? charset ?? (isValid ? undefined : declaredInXml(bytes))
  if (name === undefined || PART_OF_UTF8.test(name)) return isValid ? bytes : undefined
  const decoder = decoderOf(/^utf-16$/i.test(name) && bytes[0] === 0 ? 'utf-16be' : name)
  // Senders invent names for UTF-8, such as `utf8mb4`. UTF-32 is valid UTF-8 too, but has zeros.
  if (decoder === undefined) return isValid && !bytes.includes(0) ? bytes : undefined
  // HTTP libraries call any text ISO-8859-1, and real text in that charset is hardly ever valid UTF-8.
  if (isValid && decoder.encoding === 'windows-1252') return bytes
  try {
    return Buffer.from(decoder.decode(bytes))
  } catch {
    return undefined
  }
}

export function isCharset(name: string): boolean {
  return PART_OF_UTF8.test(name) || decoderOf(name) !== undefined
}

function decoderOf(name: string): InstanceType<typeof TextDecoder> | undefined {
  try {
    return new TextDecoder(name, { fatal: true })
  } catch {
    return undefined
  }
}

function markedCharset(bytes: Uint8Array): string | undefined {
  if (bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf) return 'utf-8'
  if (bytes[0] === 0xfe && bytes[1] === 0xff) return 'utf-16be'
  if (bytes[0] !== 0xff || bytes[1] !== 0xfe) return undefined
  return bytes[2] === 0 && bytes[3] === 0 ? 'utf-32' : 'utf-16le'
}

function declaredInXml(bytes: Uint8Array): string | undefined {
  return XML_ENCODING.exec(Buffer.from(bytes.subarray(0, DECLARATION_BYTES_MAX)).toString('latin1'))?.[1]
}
