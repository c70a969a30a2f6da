/**
 * Fingerprint: the hash by which payloads are compared, so that one key never answers for two intents. (R03, R04)
 *
 * A fingerprint is SHA-256 over a label and the payload's canonical form, or over its raw bytes if that form would lose
 * something. The label names form and version and no label begins another one, so forms and versions never collide. It is
 * unkeyed: the process compares with it. The stored form may be keyed (./stored.ts).
 *
 * @module
 */

import { createHash, hash } from '../shared/crypto.ts'
import { integerOption } from '../shared/options.ts'
import { canonicalText } from './canonical-text.ts'
import { canonicalParsedJson, canonicalPayload } from './canonical-value.ts'

/**
 * The input of the fingerprint.
 * - `canonical`: content in a form in which spelling does not matter, usually canonical JSON.
 * - `raw`: the bytes as received.
 * - `parsed`: canonical JSON of a body that a framework had already parsed. Equal to `canonical` for the same content,
 *   but repeated members and lost digits could not be detected.
 */
export type FingerprintMode = 'canonical' | 'raw' | 'parsed'

export interface Fingerprint {
  readonly mode: FingerprintMode
  /** 32 bytes: SHA-256 without a secret. Do not log it, because short payloads can be guessed from it. */
  readonly value: Uint8Array
}

/** JSON bodies above this many bytes are hashed as raw bytes. */
export const CANONICAL_BYTES_MAX = 262_144

/**
 * Returns the fingerprint of a payload. The order of members, the spelling of numbers and undefined members make no
 * difference.
 *
 * @remarks
 * The order of list items, `null` in place of a missing member, upper case and Unicode normalisation do make a difference. A date, a
 * URL or another object with `toJSON` counts as its JSON.
 *
 * @throws {TypeError} The payload is not plain JSON data; see `canonicalJson`. It may have a BigInt that a number would round.
 * @example
 * fingerprint({ order: 'o-7', amount: 4200 })
 */
export function fingerprint(payload: unknown): Fingerprint {
  return { mode: 'canonical', value: sha256Text(LABEL_CANONICAL + canonicalPayload(payload)) }
}

/**
 * Fingerprint of a value that a parser made from wire JSON, for frameworks that keep no raw body. Its `value` is that of
 * `fingerprintBytes` on the body if parsing lost nothing.
 *
 * @throws {TypeError} as `fingerprint`, and if a loss can be seen (whole numbers beyond 2^53 - 1, U+FFFD).
 */
export function fingerprintParsed(body: unknown): Fingerprint {
  return { mode: 'parsed', value: sha256Text(LABEL_CANONICAL + canonicalParsedJson(body)) }
}

/**
 * Fingerprint of JSON as it came over the wire: `canonical` if the canonical form loses nothing, otherwise `raw`, which
 * costs at worst a false mismatch if a sender re-spells such a body. No bytes make it throw.
 *
 * For lossless JSON it equals `fingerprint(JSON.parse(body))`.
 *
 * @param options.canonicalBytesMax - Bytes; longer bodies are `raw`. Default 262_144; 0 to 67_108_864.
 * @throws {TypeError} for an option out of its bounds.
 */
export function fingerprintBytes(
  body: Uint8Array,
  options: { readonly canonicalBytesMax?: number | undefined } = {},
): Fingerprint {
  if (body.byteLength <= canonicalBytesMax(options.canonicalBytesMax)) {
    const canonical = canonicalText(body)
    if (canonical.lossless) return { mode: 'canonical', value: sha256Text(LABEL_CANONICAL + canonical.json) }
  }
  return { mode: 'raw', value: createHash('sha256').update(LABEL_RAW).update(body).digest() }
}

/** The checked option `canonicalBytesMax`, or its default. */
export function canonicalBytesMax(option: number | undefined): number {
  return integerOption('canonicalBytesMax', option, {
    min: 0,
    max: CANONICAL_BYTES_CEILING,
    default: CANONICAL_BYTES_MAX,
  })
}

const CANONICAL_BYTES_CEILING = 67_108_864

const LABEL_CANONICAL = 'effectively-once fingerprint 1 canonical\n'
const LABEL_RAW = 'effectively-once fingerprint 1 raw\n'

/** SHA-256 of UTF-8 text. One call into OpenSSL with text out: less than half the time of a Hash object. */
function sha256Text(text: string): Uint8Array {
  return Buffer.from(hash('sha256', text, 'binary'), 'latin1')
}
