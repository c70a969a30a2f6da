/**
 * The entry of one operation in its storage.
 *
 * @module
 */

import { ClientError } from './errors.ts'
import type { OperationStorage } from './storage.ts'
import { decodeRecord, encodeRecord, type OperationRecord, sameRequest } from './stored-record.ts'

export interface Entry {
  /** @throws {ClientError} `STORAGE_FAILED` as long as the storage does not say that the operation was sent. */
  save(record: OperationRecord): Promise<void>
  remove(): Promise<void>
  /** The error of a write whose loss is harmless. */
  readonly error: unknown
}

/**
 * @param sent - The storage already records that the operation was sent. A later write may then fail, which loses only
 *   a count and a waiting time.
 * @param note - Called with every record before it is written.
 */
export function entryIn(
  storage: OperationStorage,
  key: string,
  sent: boolean,
  note: (record: OperationRecord) => void,
): Entry {
  let safe = sent
  const entry = {
    error: undefined as unknown,
    async save(record: OperationRecord): Promise<void> {
      try {
        await stored(() => storage.write(key, encodeRecord(record)))
        safe ||= record.attempts > 0
      } catch (error) {
        if (!safe) throw error
        entry.error = error
      }
      note(record)
    },
    async remove(): Promise<void> {
      try {
        await storage.remove(key)
      } catch (error) {
        entry.error = error
      }
    },
  }
  return entry
}

/** The pending record under the key of `record`. @throws {ClientError} `KEY_IN_USE` if it is for another request. */
export async function pendingAs(
  record: OperationRecord,
  storage: OperationStorage,
): Promise<OperationRecord | undefined> {
  const text = await stored(() => storage.read(record.key))
  if (text === undefined) return undefined
  const found = decodeRecord(record.key, text)
  if (typeof found === 'string') {
    throw new ClientError('KEY_IN_USE', `the storage has an unreadable entry for this key (${found}); use another key`)
  }
  if (!sameRequest(found, record)) {
    throw new ClientError('KEY_IN_USE', 'another request with this key is pending; create a new key for a new intent')
  }
  return found
}

/** @throws {ClientError} `STORAGE_FAILED` instead of the storage's own error. */
export async function stored<T>(call: () => Promise<T>): Promise<T> {
  try {
    return await call()
  } catch (error) {
    throw new ClientError('STORAGE_FAILED', `the operation could not be stored, so it was not sent: ${String(error)}`, {
      cause: error,
    })
  }
}
