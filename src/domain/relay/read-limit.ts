/**
 * Read limit: how many rows a read asks for. A read scans the dead rows above its low-water mark that an old snapshot keeps, so a
 * higher limit spreads that cost. A single slow read is not reported, because a busy machine causes those too.
 *
 * @module
 */

/** A read that takes longer than this is slow. Milliseconds. */
export const SLOW_READ_MS = 50
const ROWS_PER_SLOW_READ = 1_000
const ROWS_MAX = 10_000
/** A read grows by one row for this many that may be dead. With fewer, the process is slow, and more rows only cost memory. */
const DEAD_PER_ROW = 10
/** This many slow reads in a row are reported. */
const REPORT_AFTER = 3

export class ReadLimit {
  readonly #least: number
  #rows: number
  #slow = 0

  /** @param least - Rows of a read when all is well, at most 10,000. */
  constructor(least: number) {
    this.#least = least
    this.#rows = least
  }

  get rows(): number {
    return this.#rows
  }

  get isRaised(): boolean {
    return this.#rows > this.#least
  }

  /** A read took `ms`, and passed at most `dead` dead rows. Returns whether reading has just become slow for more than a moment. */
  took(ms: number, dead: number): boolean {
    // The rows themselves take time too, so without this a large read would keep itself large.
    const allowedMs = SLOW_READ_MS * Math.max(1, this.#rows / ROWS_PER_SLOW_READ)
    const wanted = ms > allowedMs ? this.#rows * 2 : ms <= allowedMs / 2 ? this.#rows >> 1 : this.#rows
    this.#rows = Math.max(this.#least, Math.min(wanted, ROWS_MAX, Math.floor(dead / DEAD_PER_ROW)))
    if (ms <= SLOW_READ_MS / 2) this.#slow = 0
    return ms > SLOW_READ_MS && ++this.#slow === REPORT_AFTER
  }
}
