/**
 * Text: JSON text for a column of the database, encrypted, and back.
 *
 *   encrypted: | base64 of: 1 | key id | nonce | text | tag               ./cipher.ts
 *
 * No JSON text and no hexadecimal hash begins like that, so both forms can stand in one column.
 *
 * @module
 */

import { isOnceError, OnceError } from '../shared/errors.ts'
import { decrypt, encrypt, type Format, keyIdOf } from './cipher.ts'
import type { KeyRing } from './key-ring.ts'

const PREFIX = 'encrypted:'
const FORMAT: Format = { label: 'effectively-once stored text 1\n', head: [1] }

/**
 * @param text - null stands for no value. JSON text is never empty, so the empty text can stand for it inside.
 * @param place - Names the operation and the column. The text does not open anywhere else.
 */
export function encryptText(text: string | null, place: string, ring: KeyRing): string {
  return PREFIX + encrypt(Buffer.from(text ?? '', 'utf8'), place, FORMAT, ring).toString('base64')
}

export function isEncrypted(text: string | null | undefined): text is string {
  return text?.startsWith(PREFIX) === true
}

/**
 * Returns the text that `encryptText` encrypted for this place.
 *
 * @throws {OnceError} SECRET_MISSING if its key is not in the ring; RESULT_UNAVAILABLE if it was changed or moved.
 */
export function decryptText(text: string, place: string, ring: KeyRing | undefined): string | null {
  const bytes = Buffer.from(text.slice(PREFIX.length), 'base64')
  if (ring?.keys.has(keyIdOf(bytes, FORMAT)) !== true) throw keyMissing()
  try {
    const content = decrypt(bytes, place, FORMAT, ring)
    return content.byteLength === 0 ? null : content.toString('utf8')
  } catch (cause) {
    throw new OnceError('RESULT_UNAVAILABLE', 'The stored data cannot be decrypted', { cause })
  }
}

/** Whether the ring opens it: two rings can have different keys of one id. */
export function opens(text: string, place: string, ring: KeyRing): boolean {
  try {
    decryptText(text, place, ring)
    return true
  } catch (error) {
    if (isOnceError(error)) return false
    throw error
  }
}

export function keyMissing(): OnceError {
  return new OnceError('SECRET_MISSING', 'it is stored encrypted, with a key that is not in `encryption.keys` here')
}
