/**
 * Ids and retention: the ids under which repeats are stored, and how long they stay.
 *
 * @module
 */

import type { PurgeBatch, Purged } from '../../contracts/store/purge.ts'
import type { Store } from '../../contracts/store/store.ts'
import { hash } from '../../shared/crypto.ts'
import { isOnceError } from '../../shared/errors.ts'

/** After the last repeat: 30 days, as the default retention of an outcome. */
export const REPEATS_KEEP_MS = 2_592_000_000

/** The one row in which all processes count the repeats that they could not record. */
export const DROPPED = { id: '00000000-0000-0000-0000-000000000000', part: '', event: 'dropped', name: '' } as const

/** A sender chooses the id of its message, and may put a customer's data into it. */
export function idOfMessage(messageId: string): string {
  return hash('sha256', messageId, 'hex').replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, '$1-$2-$3-$4-$5')
}

/** A missing table or right must not stop the purge of the other tables. The first write reports it. */
export async function purgeRepeats(store: Store<unknown>, batch: PurgeBatch): Promise<Purged> {
  const nothing = { removed: 0, after: undefined }
  try {
    return (await (await store.repeats?.())?.purge(batch)) ?? nothing
  } catch (error) {
    if (isOnceError(error, 'SCHEMA_MISSING')) return nothing
    throw error
  }
}
