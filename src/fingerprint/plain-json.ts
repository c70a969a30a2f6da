/**
 * Plain JSON: a short way to the fingerprint of the usual request, which has a JSON body and no query.
 *
 * ./request.ts defines the fingerprint. For such a request most of its fields are constant, so they are written as one text
 * here. Both ways must give the same value, or a retry is refused as a mismatch. A property test compares them.
 *
 * @module
 */

import { hash } from '../shared/crypto.ts'
import { canonicalText } from './canonical-text.ts'
import { CANONICAL_BYTES_MAX, type Fingerprint } from './fingerprint.ts'
import { type FingerprintRequest, isFetchHeaders, LABEL_REQUEST, pathAndQuery, type RequestHeaders } from './request.ts'

const METHODS: ReadonlySet<string> = new Set(['POST', 'PATCH', 'PUT', 'DELETE'])
const JSON_TYPE = /^application\/json(?:; ?charset=utf-8)?$/i
/** Its characters are its bytes, and its length fits into one byte. */
const SHORT_ASCII = /^[ -~]{1,255}$/

const LABEL = field(LABEL_REQUEST)
/** Query, media type, content encodings, chosen headers, form of the body. */
const CONSTANT_FIELDS = ['', field('application/json'), '', '', 'json'].map(field).join('')

/** Returns the same as `requestFingerprint` without options, or undefined if the request is not of the usual kind. */
export function plainJsonFingerprint(
  { method, target, headers }: Pick<FingerprintRequest, 'method' | 'target' | 'headers'>,
  body: Uint8Array,
): Fingerprint | undefined {
  if (!METHODS.has(method) || target === '' || body.byteLength > CANONICAL_BYTES_MAX) return undefined
  const [path, query] = pathAndQuery(target)
  if (query !== '' || !SHORT_ASCII.test(path) || !JSON_TYPE.test(unencodedType(headers) ?? '')) return undefined
  const canonical = canonicalText(body)
  if (!canonical.lossless) return undefined
  const fields = LABEL + field(method) + field(path) + CONSTANT_FIELDS + field(hash('sha256', canonical.json, 'binary'))
  return { mode: 'canonical', value: hash('sha256', Buffer.from(fields, 'latin1'), 'buffer') }
}

/** The `Content-Type`, if there is exactly one and no `Content-Encoding`. */
function unencodedType(headers: RequestHeaders): string | null {
  if (isFetchHeaders(headers)) return headers.has('content-encoding') ? null : headers.get('content-type')
  if (Symbol.iterator in headers) return null
  // Node.js writes names in lower case, but middleware and serverless hosts may not.
  for (const name in headers) {
    if (name !== 'content-type' && /^content-(?:type|encoding)$/i.test(name)) return null
  }
  const type = Object.hasOwn(headers, 'content-type') ? headers['content-type'] : null
  return typeof type === 'string' ? type : null
}

/** A field of ./fields.ts with up to 255 bytes, one character for each byte. */
function field(bytes: string): string {
  return `\0\0\0\0\0\0\0${String.fromCharCode(bytes.length)}${bytes}`
}
