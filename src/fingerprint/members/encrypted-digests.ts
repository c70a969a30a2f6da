/**
 * Encrypted digests: the stored form of a tree (./digest-tree.ts), readable only with the fingerprint secret.
 *
 * Each record has keys of its own, derived from the secret and a random nonce, so equal values in two records cannot be
 * matched. The tree is encrypted because it has the names of the members. It is bound to the record's fingerprint, because a
 * process of an earlier release replaces the payload of a job and leaves this column as it is.
 *
 * Format 1: version, tag of `ignoreMembers`, nonce, length and id of the secret; then AES-256-GCM of the tree's JSON.
 *
 * @module
 */

import type { KeyObject } from 'node:crypto'
import { createCipheriv, createDecipheriv, createHmac, hash, randomBytes } from '../../shared/crypto.ts'
import { type FingerprintSecrets, ringOf, type StoredFingerprint } from '../stored.ts'
import { type Content, type Digest, type Tree, treeOf } from './digest-tree.ts'
import { TAG_BYTES } from './path.ts'

const VERSION = 1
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
  const head = Buffer.concat([
    Uint8Array.of(VERSION),
    tag,
    nonce,
    Uint8Array.of(currentId.length),
    Buffer.from(currentId),
  ])
  const { key, digest } = keysOf(current, nonce)
  const cipher = createCipheriv('aes-256-gcm', key, IV).setAAD(Buffer.concat([head, fingerprint]))
  const text = JSON.stringify(treeOf(content, digest))
  return Buffer.concat([head, cipher.update(text, 'utf8'), cipher.final(), cipher.getAuthTag()])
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
  if (memberDigests?.[0] !== VERSION) return 'none'
  const bytes = Buffer.from(memberDigests)
  const textAt = ID_LENGTH_AT + 1 + (bytes[ID_LENGTH_AT] ?? 0)
  const secret = ringOf(secrets).keys.get(bytes.toString('latin1', ID_LENGTH_AT + 1, textAt))
  if (secret === undefined) return 'secretMissing'
  const { key, digest } = keysOf(secret, bytes.subarray(NONCE_AT, ID_LENGTH_AT))
  try {
    const decipher = createDecipheriv('aes-256-gcm', key, IV, { authTagLength: AUTH_BYTES })
    decipher.setAAD(Buffer.concat([bytes.subarray(0, textAt), value])).setAuthTag(bytes.subarray(-AUTH_BYTES))
    const text = Buffer.concat([decipher.update(bytes.subarray(textAt, -AUTH_BYTES)), decipher.final()])
    return { tree: JSON.parse(text.toString('utf8')) as Tree, digest }
  } catch {
    return 'none'
  }
}

/** A digest is SHA-256 after a secret prefix, cut short. That rules out length extension, at a third of the time of an HMAC. */
function keysOf(secret: KeyObject, nonce: Uint8Array): { readonly key: Uint8Array; readonly digest: Digest } {
  const derived = createHmac('sha512', secret).update(LABEL).update(nonce).digest()
  const prefix = derived.toString('base64', 32)
  return {
    key: derived.subarray(0, 32),
    digest: (text) => hash('sha256', prefix + text, 'base64').slice(0, DIGEST_CHARACTERS),
  }
}
