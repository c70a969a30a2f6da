/**
 * A waiting or quarantined message, encrypted: its body, and its transport with the headers.
 *
 * The transport shows whether a row is encrypted, because a plain one is always a JSON object. A body may begin with anything.
 *
 * @module
 */

import type { ClaimedWaiting, KeptDelivery } from '../../contracts/store/inbox/inbox-store.ts'
import type { KeyRing } from '../../encryption/key-ring.ts'
import { decryptBytes, decryptText, encryptBytes, encryptText, hasKeyOf, isEncrypted } from '../../encryption/text.ts'
import { isOnceError } from '../../shared/errors.ts'

type Content = Pick<KeptDelivery, 'transport' | 'body'>

/** @param id - The id of the mark, which stays the same between waiting and quarantine. */
export function encryptedDelivery(delivery: KeptDelivery, id: string, ring: KeyRing): KeptDelivery {
  return {
    ...delivery,
    transport: encryptText(delivery.transport, `transport ${id}`, ring),
    body: encryptBytes(delivery.body, `body ${id}`, ring),
  }
}

/** @throws {OnceError} SECRET_MISSING, RESULT_UNAVAILABLE. */
export function decryptedDelivery<Kept extends Content>(delivery: Kept, id: string, ring: KeyRing | undefined): Kept {
  if (!isEncrypted(delivery.transport)) return delivery
  const transport = decryptText(delivery.transport, `transport ${id}`, ring) ?? '{}'
  return { ...delivery, transport, body: decryptBytes(delivery.body, `body ${id}`, ring as KeyRing) }
}

/** A row whose key is missing stays as it is. One that is damaged gets `unreadable`. */
export function decryptedWaiting(row: ClaimedWaiting, ring: KeyRing): ClaimedWaiting {
  const { transport } = row.delivery
  if (!isEncrypted(transport)) {
    return ring.refusePlain ? { ...row, unreadable: 'it is not encrypted, and refusePlain is set' } : row
  }
  if (!hasKeyOf(transport, ring)) return row
  try {
    return { ...row, delivery: decryptedDelivery(row.delivery, row.mark.id, ring) }
  } catch (error) {
    if (!isOnceError(error)) throw error
    return { ...row, unreadable: 'it was changed in the database and cannot be decrypted' }
  }
}
