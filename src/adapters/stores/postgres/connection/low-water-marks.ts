/**
 * Low-water marks keep the polls of due indexes cheap while an old snapshot, such as that of `pg_dump`, preserves dead index entries.
 *
 * Without such a snapshot a scan marks those entries, the next one skips them, and polls have no low-water mark. If two full looks in a row
 * meet many, polls read only the due times around the present. A row can appear below that low-water mark, by a late commit or when it is
 * given back, so full looks go on at an interval that grows with their cost. A low-water mark thus delays a row, but never strands it.
 *
 * @module
 */

/** A row is due from its insert, but visible only from its commit. */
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

/** What a poll has seen. The row with the earliest `oldest_at_ms` counts: the earliest due time that is left, or the present. */
type Look = readonly Readonly<Record<string, unknown>>[]

/** The key names what a poll asks for, such as a consumer. */
export class LowWaterMarks {
  readonly #byKey = new Map<string, LowWaterMark>()

  has(key: string): boolean {
    return this.#byKey.has(key)
  }

  /** Null for a full look. */
  atMs(key: string): number | null {
    const lowWaterMark = this.#byKey.get(key)
    return lowWaterMark !== undefined && performance.now() < lowWaterMark.untilMs ? lowWaterMark.atMs : null
  }

  /** @param lowWaterMarkMs - The one that the poll had. */
  learn(
    key: string,
    lowWaterMarkMs: number | null,
    look: Look,
    deadEntries: number = Number(look[0]?.['entries'] ?? 0),
  ): void {
    if (this.#byKey.size === 0 && deadEntries < DEAD_MIN) return
    if (this.#byKey.size > LOW_WATER_MARKS_MAX) this.#byKey.clear()
    const lowWaterMark = this.#byKey.get(key)
    const atMs = Math.min(...look.map((row) => Number(row['oldest_at_ms']))) - COMMIT_MS
    if (lowWaterMarkMs !== null) {
      if (lowWaterMark !== undefined) lowWaterMark.atMs = atMs
    } else if (deadEntries < DEAD_MIN) {
      this.#byKey.delete(key)
    } else {
      const forMs = Math.min(Math.max(deadEntries * FULL_LOOK.msPerEntry, FULL_LOOK.minMs), FULL_LOOK.maxMs)
      this.#byKey.set(key, { atMs, untilMs: lowWaterMark === undefined ? 0 : performance.now() + forMs })
    }
  }
}
