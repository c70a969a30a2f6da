/**
 * Text: JSON text for a column of the database, encrypted, and back.
 *
 *   encrypted: | base64 of: 1 | key id | nonce | text | tag               a route or a kind; ./cipher.ts
 *   encrypted: | base64 of: 2 | check | key id | nonce | text | tag       `encryption` of createOnce
 *
 * No JSON text and no hexadecimal hash begins like that, so both forms can stand in one column. The check is a short hash of
 * the key. It separates a wrong key, which must stop the process, from a damaged row, which must not stop other rows.
 *
 * @module
 */

import { createHmac, createSecretKey } from '../shared/crypto.ts'
import { KEY_ID } from '../shared/encryption-key-options.ts'
import { isOnceError, OnceError } from '../shared/errors.ts'
import { decrypt, encrypt, type Format, keyIdOf } from './cipher.ts'
import type { KeyRing } from './key-ring.ts'

const PREFIX = 'encrypted:'
const FIRST: Format = { label: 'effectively-once stored text 1\n', head: [1] }
const CHECKED = 2
const CHECK_BYTES = 4
/** Enough base64 for the head and the longest key id. */
const HEAD_CHARS = 64

/**
 * @param text - null stands for no value. JSON text is never empty, so the empty text can stand for it inside.
 * @param place - Names the operation and the column. The text does not open anywhere else.
 */
export function encryptText(text: string | null, place: string, ring: KeyRing): string {
  return PREFIX + encryptBytes(Buffer.from(text ?? '', 'utf8'), place, ring).toString('base64')
}

export function encryptBytes(content: Uint8Array, place: string, ring: KeyRing): Buffer {
  const format = ring.isEverywhere ? checkedFormat(checkOf(ring.keys.get(ring.current))) : FIRST
  return encrypt(content, place, format, ring)
}

export function isEncrypted(text: string | null | undefined): text is string {
  return text?.startsWith(PREFIX) === true
}

/** Whether `encryption` of createOnce made the text. Nothing may then be added to its operation without the key. */
export function isEncryptedEverywhere(text: string): boolean {
  return headOf(text)[0] === CHECKED
}

/**
 * Returns the text that `encryptText` encrypted for this place.
 *
 * @throws {OnceError} SECRET_MISSING if its key is not in the ring; RESULT_UNAVAILABLE if it was changed or moved.
 */
export function decryptText(text: string, place: string, ring: KeyRing | undefined): string | null {
  if (ring === undefined || !hasKeyOf(text, ring)) throw keyMissing(text)
  const content = decryptBytes(Buffer.from(text.slice(PREFIX.length), 'base64'), place, ring)
  return content.byteLength === 0 ? null : content.toString('utf8')
}

/** @throws {OnceError} RESULT_UNAVAILABLE. */
export function decryptBytes(bytes: Uint8Array, place: string, ring: KeyRing): Buffer {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  try {
    return decrypt(buffer, place, formatOf(buffer), ring)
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

export function hasKeyOf(text: string, ring: KeyRing | undefined): boolean {
  const head = headOf(text)
  const key = ring?.keys.get(keyIdOf(head, formatOf(head)))
  return key !== undefined && (head[0] !== CHECKED || checkOf(key).equals(head.subarray(1, 1 + CHECK_BYTES)))
}

/** For messages: `key "2026-01"`. A damaged row may hold any bytes in the place of the id. */
export function keyNameOf(text: string): string {
  const head = headOf(text)
  const id = keyIdOf(head, formatOf(head))
  return KEY_ID.test(id) ? `key "${id}"` : 'an unknown key'
}

/** @param subject - What is stored, as the start of a sentence. */
export function keyMissing(text: string, subject = 'The stored data'): OnceError {
  const cure = isEncryptedEverywhere(text)
    ? 'Add that key to `encryption.keys`'
    : 'Define its kind or route in this process, with that key in `encryption.keys`'
  const hint = `${cure}; give a command the file that exports such a \`once\`, with --config.`
  const message = `${subject} is encrypted with ${keyNameOf(text)}, and this process has no such key, or another one of that id`
  return new OnceError('SECRET_MISSING', message, { hint })
}

function headOf(text: string): Buffer {
  return Buffer.from(text.slice(PREFIX.length, PREFIX.length + HEAD_CHARS), 'base64')
}

function formatOf(bytes: Buffer): Format {
  return bytes[0] === CHECKED ? checkedFormat(bytes.subarray(1, 1 + CHECK_BYTES)) : FIRST
}

function checkedFormat(check: Uint8Array): Format {
  return { label: 'effectively-once stored text 2\n', head: [CHECKED, ...check] }
}

const checks = /* @__PURE__ */ new WeakMap<Uint8Array, Buffer>()

function checkOf(key: Uint8Array | undefined): Buffer {
  if (key === undefined) throw new Error('the key is not in the ring')
  const check =
    checks.get(key) ??
    createHmac('sha256', createSecretKey(key))
      .update('effectively-once key check 1\n')
      .digest()
      .subarray(0, CHECK_BYTES)
  checks.set(key, check)
  return check
}
