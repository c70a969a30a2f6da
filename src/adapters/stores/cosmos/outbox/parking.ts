/**
 * Parking: the decisions about parked and quarantined messages, as pure functions. Entries come lowest seq first.
 *
 * A long list of moves takes several batches, so each list is ordered such that a key stays stopped after any part of it.
 *
 * @module
 */

import type { Parking, Quarantining, StoppedKey } from '../../../../contracts/store/outbox/outbox-store.ts'
import type { Move } from './document-access.ts'
import { type Entry, type Lease, moved } from './documents.ts'

/** The lowest entry of each key that holds later messages back. */
export function headsOf(entries: readonly Entry[]): Map<string | null, Entry> {
  const heads = new Map<string | null, Entry>()
  for (const entry of entries) {
    const holds = entry.orderingKey !== null && (entry.state === 'parked' || entry.stopsKey === true)
    if (holds && !heads.has(entry.orderingKey)) heads.set(entry.orderingKey, entry)
  }
  return heads
}

export function keyOf({ orderingKey, seq }: Entry): StoppedKey {
  return { orderingKey: orderingKey ?? '', seq }
}

export function dueNow(entry: Entry, nowMs: number): Move {
  return { entry: { ...entry, nextAtMs: nowMs } }
}

export function published(entry: Entry, history: boolean, nowMs: number): Move {
  return { entry: moved(entry, 'published', nowMs), isDeleted: !history }
}

export function parked(entry: Entry, { reason, error, delayMs, counts }: Parking, nowMs: number): Move {
  const details = { attempts: entry.attempts + (counts ? 1 : 0), nextAtMs: nowMs + delayMs, reason, lastError: error }
  return { entry: moved(entry, 'parked', entry.state === 'parked' ? entry.sinceMs : nowMs, details) }
}

export function quarantined(
  entry: Entry,
  { reason, error, stopsKey }: Quarantining,
  lease: Lease,
  nowMs: number,
): Move {
  const { attempts, lastError, sinceMs: parkedAt } = entry
  const claimedAt = reason === 'poison' ? lease.alone?.claims : undefined
  const history = { claimedAt, parked: entry.state === 'parked' ? { attempts, lastError, parkedAt } : undefined }
  return {
    entry: moved(entry, 'quarantined', nowMs, {
      // The last claim is the one that quarantines it; it was not sent again.
      attempts: claimedAt === undefined ? attempts : claimedAt.length - 1,
      reason,
      lastError: error,
      stopsKey: stopsKey && entry.orderingKey !== null,
      history: JSON.stringify(history),
    }),
  }
}

/** If later messages of its key wait, it is parked, so that they keep waiting for it. */
export function redriven(entry: Entry, heads: ReadonlyMap<string | null, Entry>, nowMs: number): Entry {
  if (entry.state !== 'parked' && !heads.has(entry.orderingKey)) return moved(entry, 'pending', nowMs)
  return moved(entry, 'parked', nowMs, { nextAtMs: nowMs, reason: 'redriven' })
}

/** After `leaving` have left: the first `limit` parked followers of their keys, and the lowest that stays of each key. */
export function followersOf(
  entries: readonly Entry[],
  leaving: readonly Entry[],
  limit: number,
): { readonly returning: Entry[]; readonly next: Entry[] } {
  const keys = new Set(leaving.flatMap(({ orderingKey }) => orderingKey ?? []))
  const gone = new Set(leaving.map(({ seq }) => seq))
  const followers = entries.filter(
    ({ state, orderingKey, seq }) =>
      state === 'parked' && orderingKey !== null && keys.has(orderingKey) && !gone.has(seq),
  )
  return { returning: followers.slice(0, limit), next: [...headsOf(followers.slice(limit)).values()] }
}
