/**
 * The result of a consumer, encrypted for the id of its mark.
 *
 * @module
 */

import type { KeyRing } from '../../encryption/key-ring.ts'
import { decryptText, encryptText, hasKeyOf, isEncrypted } from '../../encryption/text.ts'
import { isOnceError } from '../../shared/errors.ts'
import { ERASED_RESULT, UNREADABLE_RESULT } from '../inbox/message/stored-result.ts'

export function encryptedResults(results: ReadonlyMap<string, string>, ring: KeyRing): ReadonlyMap<string, string> {
  return new Map([...results].map(([id, text]) => [id, encryptText(text, `result ${id}`, ring)]))
}

/** A result whose key is missing stays as it is. */
export function decryptedResult(text: string, id: string, ring: KeyRing): string {
  if (!isEncrypted(text)) return ring.refusePlain && text !== ERASED_RESULT ? UNREADABLE_RESULT : text
  if (!hasKeyOf(text, ring)) return text
  try {
    return decryptText(text, `result ${id}`, ring) ?? UNREADABLE_RESULT
  } catch (error) {
    if (!isOnceError(error)) throw error
    return UNREADABLE_RESULT
  }
}
