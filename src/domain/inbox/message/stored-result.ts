/**
 * Stored result: the names of the request (./erasure-digests.ts), a line break, and the handler's result as JSON. The request itself is
 * not stored, because its headers may hold credentials.
 *
 * @module
 */

import type { FingerprintSecrets } from '../../../fingerprint/stored.ts'
import type { Envelope } from './envelope.ts'
import { namesOf } from './erasure-digests.ts'

/** In place of a result that was erased. */
export const ERASED_RESULT = ''
/** In place of a result that cannot be decrypted although its key is here. Never stored. */
export const UNREADABLE_RESULT = 'unreadable'

export function storedResult({ mark, message, key }: Envelope, json: string, secrets?: FingerprintSecrets): string {
  return `${namesOf(mark.id, message, secrets, key)}\n${json}`
}

export function jsonOfResult(stored: string): string {
  return stored.slice(stored.indexOf('\n') + 1)
}

export function namesOfResult(stored: string): string {
  return stored.slice(0, stored.indexOf('\n'))
}
