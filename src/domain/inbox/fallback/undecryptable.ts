/**
 * Undecryptable rows: claimed rows that cannot be decrypted never reach a handler.
 *
 * A row whose key is missing goes back without a counted attempt, for a process that has the key. A damaged one is quarantined.
 *
 * @module
 */

import type { ClaimedWaiting, InboxStore } from '../../../contracts/store/inbox/inbox-store.ts'
import { isEncrypted, keyMissing } from '../../../encryption/text.ts'
import { withoutMark } from '../../stored/shared-body-mark.ts'

/** Long enough for the readable rows behind them to get their turn. Milliseconds. */
const LOCKED_MS = 5_000

export interface UnreadableHost {
  readonly store: Pick<InboxStore<unknown>, 'release' | 'quarantineClaimed'>
  readonly stopsKey: boolean
  readonly keyMissing: (error: Error) => void
  readonly quarantined: (row: ClaimedWaiting, cause: string) => void
}

function isReadable({ delivery, unreadable }: ClaimedWaiting): boolean {
  return unreadable === undefined && !isEncrypted(delivery.transport)
}

/** Returns the readable rows. @throws the error of the store; the claims then run out. */
export async function withoutUnreadable(
  rows: readonly ClaimedWaiting[],
  host: UnreadableHost,
): Promise<readonly ClaimedWaiting[]> {
  const locked = rows.filter((row) => row.unreadable === undefined && !isReadable(row))
  if (locked[0] !== undefined) {
    host.keyMissing(keyMissing(withoutMark(locked[0].delivery.transport), 'A waiting message'))
    await host.store.release(
      locked.map(({ claim }) => claim),
      LOCKED_MS,
    )
  }
  for (const row of rows) {
    const { claim, unreadable: error } = row
    if (error === undefined) continue
    if (
      (await host.store.quarantineClaimed(claim, { reason: 'undecodable', error, stopsKey: host.stopsKey })) !==
      'fenced'
    ) {
      host.quarantined(row, error)
    }
  }
  return rows.filter(isReadable)
}
