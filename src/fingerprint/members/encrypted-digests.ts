/**
 * Encrypted digests: the stored form of a tree (./digest-tree.ts), readable only with the fingerprint secret.
 *
 * Each record has keys of its own, derived from the secret and a random nonce, so equal values in two records cannot be
 * matched. The tree is encrypted because it has the names of the members. It is bound to the record's fingerprint, because an
 * earlier release may have replaced the payload of a job and left this column as it was.
 *
 * Layout: format, tag of `ignoreMembers`, nonce, length and id of the secret; then AES-256-GCM of the tree. Format 1 has the tree
 * as JSON, and format 4 has it packed (./packed-tree.ts). Formats 2 and 3 are other uses of the column.
 *
 * @module
 */

import type { KeyObject } from 'node:crypto'
import { sameBytes } from '../../shared/bytes-equal.ts'
import { createCipheriv, createDecipheriv, createHmac, hash, randomBytes } from '../../shared/crypto.ts'
import { type FingerprintSecrets, ringOf, type StoredFingerprint } from '../stored.ts'
import { type Content, type Digest, type Tree, treeOf } from './digest-tree.ts'
import { packed, unpacked } from './packed-tree.ts'
import { KEYED, TAG_BYTES } from './path.ts'

const AS_JSON = 1
const PACKED = 4
const NONCE_AT = 1 + TAG_BYTES
const NONCE_BYTES = 16
const ID_LENGTH_AT = NONCE_AT + NONCE_BYTES
const AUTH_BYTES = 16
/** 96 bits in base64. */
const DIGEST_CHARACTERS = 16
/** Constant, because each key encrypts one text. */
const IV = new Uint8Array(12)
const LABEL = 'effectively-once member digests 1\n'

export function sealed(
  content: Content,
  tag: Uint8Array,
  fingerprint: Uint8Array,
  secrets: FingerprintSecrets,
): Uint8Array {
  const { currentId, current } = ringOf(secrets)
  const nonce = randomBytes(NONCE_BYTES)
  // With this tag the digests decide about every mismatch, so they keep their length.
  const format = sameBytes(tag, KEYED.tag) ? AS_JSON : PACKED
  const head = Buffer.concat([
    Uint8Array.of(format),
    tag,
    nonce,
    Uint8Array.of(currentId.length),
    Buffer.from(currentId),
  ])
  const { key, inBase64, inHex } = keysOf(current, nonce)
  const cipher = createCipheriv('aes-256-gcm', key, IV).setAAD(Buffer.concat([head, fingerprint]))
  const tree =
    format === PACKED ? packed(treeOf(content, inHex)) : Buffer.from(JSON.stringify(treeOf(content, inBase64)))
  return Buffer.concat([head, cipher.update(tree), cipher.final(), cipher.getAuthTag()])
}

/** The tag of the `ignoreMembers` under which the record was stored. */
export function tagOf(digests: Uint8Array): Uint8Array {
  return digests.subarray(1, NONCE_AT)
}

/** `none`: the record has no digests that belong to its payload, in a format that this release knows. */
export function opened(
  { value, memberDigests }: Pick<StoredFingerprint, 'value' | 'memberDigests'>,
  secrets: FingerprintSecrets,
): { readonly tree: Tree; readonly digest: Digest } | 'none' | 'secretMissing' {
  if (memberDigests?.[0] !== AS_JSON && memberDigests?.[0] !== PACKED) return 'none'
  const bytes = Buffer.from(memberDigests)
  const textAt = ID_LENGTH_AT + 1 + (bytes[ID_LENGTH_AT] ?? 0)
  const secret = ringOf(secrets).keys.get(bytes.toString('latin1', ID_LENGTH_AT + 1, textAt))
  if (secret === undefined) return 'secretMissing'
  const { key, inBase64, inHex } = keysOf(secret, bytes.subarray(NONCE_AT, ID_LENGTH_AT))
  try {
    const decipher = createDecipheriv('aes-256-gcm', key, IV, { authTagLength: AUTH_BYTES })
    decipher.setAAD(Buffer.concat([bytes.subarray(0, textAt), value])).setAuthTag(bytes.subarray(-AUTH_BYTES))
    const text = Buffer.concat([decipher.update(bytes.subarray(textAt, -AUTH_BYTES)), decipher.final()])
    if (bytes[0] === AS_JSON) return { tree: JSON.parse(text.toString('utf8')) as Tree, digest: inBase64 }
    const { tree, digestBytes } = unpacked(text)
    return { tree, digest: (member) => inHex(member).slice(0, 2 * digestBytes) }
  } catch {
    return 'none'
  }
}

/** A digest is SHA-256 after a secret prefix, cut short. That rules out length extension, at a third of the time of an HMAC. */
function keysOf(
  secret: KeyObject,
  nonce: Uint8Array,
): { readonly key: Uint8Array; readonly inBase64: Digest; readonly inHex: Digest } {
  const derived = createHmac('sha512', secret).update(LABEL).update(nonce).digest()
  const prefix = derived.toString('base64', 32)
  return {
    key: derived.subarray(0, 32),
    inBase64: (text) => hash('sha256', prefix + text, 'base64').slice(0, DIGEST_CHARACTERS),
    inHex: (text) => hash('sha256', prefix + text, 'hex'),
  }
}
