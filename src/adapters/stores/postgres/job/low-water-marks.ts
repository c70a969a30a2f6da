/**
 * Low-water marks keep claims cheap while an old snapshot, such as that of `pg_dump`, preserves the index entries of finished jobs.
 *
 * Without such a snapshot a scan marks those entries, the next one skips them, and claims have no low-water mark. If two full looks in a row
 * meet many, claims read only the due times around the present. A job can appear below that low-water mark, by a late commit or when it is
 * given back, so full looks go on at an interval that grows with their cost.
 *
 * @module
 */

import type { ClaimableKind } from '../../../../contracts/store/job/job-store.ts'

/** How far a claim with a low-water mark looks ahead. Each finished job has also left an entry at the end of its lease. */
export const SIGHT_MS = 1_000
/** A job is due from its insert, but visible only from its commit. */
const COMMIT_MS = 500
/** Ordinary transactions preserve fewer entries. */
const DEAD_MIN = 500
const FULL_LOOK = { msPerEntry: 0.25, minMs: 1_000, maxMs: 10_000 }
/** A worker leaves its full kinds out, so it asks for many lists of kinds. */
const LOW_WATER_MARKS_MAX = 1_000

interface LowWaterMark {
  /** Database time. */
  atMs: number
  /** The next full look, by the monotonic clock. */
  readonly untilMs: number
}

interface Look {
  readonly isFull: boolean
  readonly deadEntries: number
  /** The earliest due time that is left, or the present. */
  readonly oldestAtMs: number
}

export class LowWaterMarks {
  readonly #byKinds = new Map<string, LowWaterMark>()

  /** Null for a full look. */
  atMs(kinds: readonly ClaimableKind[]): number | null {
    const lowWaterMark = this.#byKinds.size === 0 ? undefined : this.#byKinds.get(keyOf(kinds))
    return lowWaterMark !== undefined && performance.now() < lowWaterMark.untilMs ? lowWaterMark.atMs : null
  }

  learn(kinds: readonly ClaimableKind[], { isFull, deadEntries, oldestAtMs }: Look): void {
    if (this.#byKinds.size === 0 && deadEntries < DEAD_MIN) return
    if (this.#byKinds.size > LOW_WATER_MARKS_MAX) this.#byKinds.clear()
    const key = keyOf(kinds)
    const lowWaterMark = this.#byKinds.get(key)
    const atMs = oldestAtMs - COMMIT_MS
    if (!isFull) {
      if (lowWaterMark !== undefined) lowWaterMark.atMs = atMs
    } else if (deadEntries < DEAD_MIN) {
      this.#byKinds.delete(key)
    } else {
      const forMs = Math.min(Math.max(deadEntries * FULL_LOOK.msPerEntry, FULL_LOOK.minMs), FULL_LOOK.maxMs)
      this.#byKinds.set(key, { atMs, untilMs: lowWaterMark === undefined ? 0 : performance.now() + forMs })
    }
  }
}

function keyOf(kinds: readonly ClaimableKind[]): string {
  return kinds.map(({ kind, version }) => `${kind} ${version}`).join()
}
