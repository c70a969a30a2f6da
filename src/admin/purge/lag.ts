/**
 * Lag: how long expired rows have waited for the purge. Both reads take the first entry of an index.
 *
 * @module
 */

import type { Store } from '../../contracts/store/store.ts'

/**
 * How long an expired record stays: an attempt whose answer to COMMIT was lost still looks for its own record, however
 * short the retention is, and a failover may turn the clock back a little.
 */
export const RECORD_GRACE_MS = 60_000
/** As for consumers, which remove their marks by themselves. */
export const MARK_GRACE_MS: number = 24 * 3_600_000
/** A purge that keeps up stays far below this lag. */
export const PURGE_OVERDUE_MS = 3_600_000

/** Milliseconds for which the oldest row has been due; 0 if none is. */
export async function purgeLag(
  store: Store<unknown>,
): Promise<{ readonly operations: number; readonly marks: number }> {
  return {
    operations: await store.operations.overdueMs(RECORD_GRACE_MS),
    marks: await store.inbox.overdueMarksMs(MARK_GRACE_MS),
  }
}
