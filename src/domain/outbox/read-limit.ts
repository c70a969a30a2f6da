/**
 * Read limit: how many rows a read asks for. Where an old snapshot keeps dead rows each read walks over them, so a slow one
 * shares that walk among more rows. One that was slow alone says nothing: a busy machine does that.
 *
 * @module
 */

/** From so long on a read is slow. Milliseconds. */
export const SLOW_READ_MS = 50
const ROWS_MAX = 10_000
/** So many slow reads without a quick one between them are told. */
const TOLD_AFTER = 3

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

  /** A read took `ms`. Returns whether reading has just become slow for more than a moment. */
  took(ms: number): boolean {
    if (ms > SLOW_READ_MS) {
      this.#slow += 1
      this.#rows = Math.min(ROWS_MAX, this.#rows * 2)
      return this.#slow === TOLD_AFTER
    }
    if (ms <= SLOW_READ_MS / 2) {
      this.#slow = 0
      this.#rows = Math.max(this.#least, this.#rows >> 1)
    }
    return false
  }
}
