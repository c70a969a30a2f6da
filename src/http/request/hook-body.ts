/**
 * Hook body: the body as the functions among a route's options get it.
 *
 * @module
 */

import { charsetOf, inUtf8 } from '../../shared/charset.ts'
import type { Exchange, RequestBody } from '../exchange.ts'
import type { FingerprintBody } from '../options.ts'
import type { Policy } from '../policy.ts'
import { decompressedRequest } from './decompress.ts'
import { requestHeader } from './read-header.ts'

type Parse = (text: string) => unknown

export const UNREAD: FingerprintBody = { bytes: undefined, json: () => undefined }

/** `json` must find what the framework's parser will find: else all compressed requests would have the same fields. */
export function hookBody(
  { bodyBytesMax }: Pick<Policy<unknown>, 'bodyBytesMax'>,
  { headers }: Pick<Exchange<unknown, unknown>, 'headers'>,
  { bytes, parsed }: RequestBody,
  parse: Parse = JSON.parse,
): FingerprintBody {
  if (bytes === undefined) return { bytes, json: () => parsed }
  const decoded = () =>
    inUtf8(
      decompressedRequest(headers, bytes, bodyBytesMax) ?? bytes,
      charsetOf(requestHeader(headers, 'content-type')),
    )
  return { bytes, json: () => jsonOf(bytes, parse) ?? jsonOf(decoded(), parse) }
}

function jsonOf(bytes: Uint8Array | undefined, parse: Parse): unknown {
  try {
    return parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes))
  } catch {
    return undefined
  }
}
