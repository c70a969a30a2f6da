/**
 * A row of the outbox, encrypted: encoding, headers and payload become one text in `payload`.
 *
 * Topic, ordering key and id stay readable, because the store finds and orders rows by them. Id and topic are authenticated.
 *
 * @module
 */

import type { OutboxRow, PendingRow } from '../../contracts/store/outbox/outbox-store.ts'
import type { KeyRing } from '../../encryption/key-ring.ts'
import { decryptText, encryptText, hasKeyOf, isEncrypted, keyMissing } from '../../encryption/text.ts'
import { isOnceError } from '../../shared/errors.ts'

type Content = Pick<PendingRow, 'id' | 'topic' | 'payload' | 'encoding' | 'headers' | 'unreadable'>

const placeOf = ({ id, topic }: Content): string => `message ${id} ${topic}`

export function encryptedMessage(row: OutboxRow, ring: KeyRing): OutboxRow {
  // JSON text has no line break of its own.
  const payload = encryptText(`${row.encoding}\n${row.headers}\n${row.payload}`, placeOf(row), ring)
  return { ...row, payload, encoding: 'encrypted', headers: '{}' }
}

/** A row whose key is missing stays as it is. One that is damaged gets `unreadable`, so that it stops no other row. */
export function decryptedMessage<Row extends Content>(row: Row, ring: KeyRing): Row {
  if (!isLocked(row)) {
    return ring.refusePlain ? { ...row, unreadable: 'it is not encrypted, and refusePlain is set' } : row
  }
  if (!hasKeyOf(row.payload, ring)) return row
  try {
    const text = decryptText(row.payload, placeOf(row), ring) ?? ''
    const [encoding = '', headers = ''] = text.split('\n', 2)
    return { ...row, encoding, headers, payload: text.slice(encoding.length + headers.length + 2) }
  } catch (error) {
    if (!isOnceError(error)) throw error
    return { ...row, unreadable: 'it was changed in the database and cannot be decrypted' }
  }
}

/** @throws {OnceError} SECRET_MISSING if one of the rows is still encrypted. None of them may then be sent, parked or quarantined. */
export function refuseLocked(rows: readonly Content[]): void {
  const row = rows.find(isLocked)
  if (row !== undefined) throw keyMissing(row.payload, `Message ${row.id} of the outbox`)
}

function isLocked({ encoding, payload, unreadable }: Content): boolean {
  return encoding === 'encrypted' && unreadable === undefined && isEncrypted(payload)
}
