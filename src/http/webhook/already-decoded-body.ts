/**
 * Already decoded body: a parser that keeps the body as a string has decoded it already. A signature notices that, but a token does not.
 *
 * @module
 */

import { isAscii, isUtf8 } from 'node:buffer'
import { asUtf8Type } from '../../shared/charset.ts'
import type { WebhookRequest } from './provider.ts'

type Headers = WebhookRequest['headers']

/** The headers that describe `bytes`, or `lost` if the parser has replaced characters, so that two names may have become one. */
export function headersOfKept(
  { bytes, wasText = false }: { readonly bytes: Uint8Array; readonly wasText?: boolean },
  headers: Headers,
): Headers | 'lost' {
  const { 'content-length': length, 'content-type': declared, 'content-encoding': coding } = headers
  // A host may have made bytes from the string, which only their length shows.
  const isLengthKnown = length !== undefined && coding === undefined
  // The parser has left a form's escapes as they were.
  const isEscaped = /urlencoded/i.test(declared ?? '') && isAscii(bytes)
  const isChanged = isLengthKnown ? Number(length) !== bytes.byteLength : wasText && !isEscaped
  if (!isChanged || !isUtf8(bytes)) return headers
  if (Buffer.from(bytes).includes('\ufffd')) return 'lost'
  const type = asUtf8Type(declared)
  return type === declared ? headers : { ...headers, 'content-type': type }
}
