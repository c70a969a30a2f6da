/**
 * Cipher: AES-256-GCM for stored data, with a key of its own for each record.
 *
 *   head | length of the key id | key id | nonce | content | tag
 *
 * The record's id and all bytes before the content are authenticated, so bytes that were moved to another row, key or
 * tenant do not open (T2). A record's key is derived from the ring's key and the record's id, so that random nonces never
 * come near their limit.
 *
 * @module
 */

import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from '../shared/crypto.ts'
import { KEY_BYTES, type KeyRing } from './key-ring.ts'

/** A kind of encrypted data. Each has its own label and leading bytes. */
export interface Format {
  readonly label: string
  readonly head: readonly number[]
}

const NONCE_BYTES = 12
const TAG_BYTES = 16

/** @param id - Names the record, and nothing else in the database. */
export function encrypt(content: Uint8Array, id: string, { label, head }: Format, ring: KeyRing): Buffer {
  const keyId = Buffer.from(ring.current, 'utf8')
  const start = Buffer.concat([Buffer.of(...head, keyId.byteLength), keyId, randomBytes(NONCE_BYTES)])
  const key = recordKey(ring.keys.get(ring.current), id, label)
  const cipher = createCipheriv('aes-256-gcm', key, start.subarray(-NONCE_BYTES))
  cipher.setAAD(associated(start, id, label))
  return Buffer.concat([start, cipher.update(content), cipher.final(), cipher.getAuthTag()])
}

/** @throws if the key is not in the ring, or the bytes are not those that `encrypt` made for this record. */
export function decrypt(bytes: Buffer, id: string, format: Format, ring: KeyRing): Buffer {
  const start = bytes.subarray(0, keyIdEnd(bytes, format) + NONCE_BYTES)
  const decipher = createDecipheriv(
    'aes-256-gcm',
    recordKey(ring.keys.get(keyIdOf(bytes, format)), id, format.label),
    start.subarray(-NONCE_BYTES),
    { authTagLength: TAG_BYTES },
  )
  decipher.setAAD(associated(start, id, format.label))
  decipher.setAuthTag(bytes.subarray(-TAG_BYTES))
  return Buffer.concat([decipher.update(bytes.subarray(start.byteLength, -TAG_BYTES)), decipher.final()])
}

/** Id of the key that the bytes were encrypted with. */
export function keyIdOf(bytes: Buffer, format: Format): string {
  return bytes.toString('utf8', format.head.length + 1, keyIdEnd(bytes, format))
}

function keyIdEnd(bytes: Buffer, { head }: Format): number {
  return head.length + 1 + (bytes[head.length] ?? 0)
}

function recordKey(key: Uint8Array | undefined, id: string, label: string): Uint8Array {
  if (key === undefined) throw new Error('the key is not in the ring')
  return new Uint8Array(hkdfSync('sha256', key, id, label, KEY_BYTES))
}

function associated(start: Buffer, id: string, label: string): Buffer {
  return Buffer.concat([Buffer.from(label, 'utf8'), Buffer.from(id, 'utf8'), start])
}
