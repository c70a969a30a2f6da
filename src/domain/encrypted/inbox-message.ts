/**
 * A waiting or quarantined message, encrypted: its body, and its transport with the headers.
 *
 * The transport shows whether a row is encrypted, because a plain one is always a JSON object. A body may begin with anything.
 *
 * A body that several rows share is encrypted once, for its own id. The transport of each row has that id, so no row opens
 * another event's body.
 *
 * @module
 */

import type { ClaimedWaiting, KeptDelivery, NewWaiting } from '../../contracts/store/inbox/inbox-store.ts'
import type { KeyRing } from '../../encryption/key-ring.ts'
import { decryptBytes, decryptText, encryptBytes, encryptText, hasKeyOf, isEncrypted } from '../../encryption/text.ts'
import { isOnceError } from '../../shared/errors.ts'
import { SHARED_BODY_MARK, withoutMark } from '../stored/shared-body-mark.ts'

type Content = Pick<KeptDelivery, 'transport' | 'body'>

const UUID_CHARS = 36

/** @param id - The id of the mark, which stays the same between waiting and quarantine. */
export function encryptedDelivery(delivery: KeptDelivery, id: string, ring: KeyRing): KeptDelivery {
  return {
    ...delivery,
    transport: encryptText(delivery.transport, `transport ${id}`, ring),
    body: encryptBytes(delivery.body, `body ${id}`, ring),
  }
}

export function encryptedWaiting(rows: readonly NewWaiting[], ring: KeyRing): NewWaiting[] {
  const bodies = new Map<string, Uint8Array>()
  return rows.map((row) => {
    const { mark, delivery, bodyId } = row
    if (bodyId === undefined) return { ...row, delivery: encryptedDelivery(delivery, mark.id, ring) }
    const body = bodies.getOrInsertComputed(bodyId, () => encryptBytes(delivery.body, `shared body ${bodyId}`, ring))
    const transport = SHARED_BODY_MARK + encryptText(bodyId + delivery.transport, `shared transport ${mark.id}`, ring)
    return { ...row, delivery: { ...delivery, transport, body } }
  })
}

/** @throws {OnceError} SECRET_MISSING, RESULT_UNAVAILABLE. */
export function decryptedDelivery<Kept extends Content>(delivery: Kept, id: string, ring: KeyRing | undefined): Kept {
  if (!isEncrypted(delivery.transport)) return delivery
  if (delivery.transport.startsWith(SHARED_BODY_MARK)) {
    const text = decryptText(withoutMark(delivery.transport), `shared transport ${id}`, ring) ?? ''
    const body = decryptBytes(delivery.body, `shared body ${text.slice(0, UUID_CHARS)}`, ring as KeyRing)
    return { ...delivery, transport: text.slice(UUID_CHARS), body }
  }
  const transport = decryptText(delivery.transport, `transport ${id}`, ring) ?? '{}'
  return { ...delivery, transport, body: decryptBytes(delivery.body, `body ${id}`, ring as KeyRing) }
}

/** A row whose key is missing stays as it is. One that is damaged gets `unreadable`. */
export function decryptedWaiting(row: ClaimedWaiting, ring: KeyRing): ClaimedWaiting {
  const { transport } = row.delivery
  if (!isEncrypted(transport)) {
    return ring.refusePlain ? { ...row, unreadable: 'it is not encrypted, and refusePlain is set' } : row
  }
  if (!hasKeyOf(withoutMark(transport), ring)) return row
  try {
    return { ...row, delivery: decryptedDelivery(row.delivery, row.mark.id, ring) }
  } catch (error) {
    if (!isOnceError(error)) throw error
    return { ...row, unreadable: 'it was changed in the database and cannot be decrypted' }
  }
}
