/**
 * Claims per key: how many messages of one ordering key a listener without batches claims together.
 *
 * They still run one by one, and the gate of each checks that it is the first of its key (I8). The number grows only while
 * keys repeat and succeed, because a failure sends the rest of its key back.
 *
 * @module
 */

/** Keys with only a few messages save no claims, and their gates would cost more. */
const PER_KEY_MIN = 8
const PER_KEY_MAX = 32
/** A new key takes back the growth of this many messages. */
const NEW_KEY_COST = 4
/** A key is busy if one of this many latest messages had it. */
const RECENT_MAX = 8

export class BusyKeys {
  readonly #recent: (string | undefined)[] = []
  #perKey = 1
  /** Messages in a row that ended beside a free slot. */
  #besideFreeSlot = 0

  get perKey(): number {
    return this.#perKey < PER_KEY_MIN ? 1 : this.#perKey
  }

  /** Rows that a claim may add to its bound. While slots stay free, these are later rows of a key, which no other process could run. */
  get extra(): number {
    return this.#besideFreeSlot < RECENT_MAX ? 0 : this.perKey - 1
  }

  ended(key: string | undefined, hasFreeSlot: boolean): void {
    const isBusy = key !== undefined && this.#recent.includes(key)
    this.#perKey = isBusy ? Math.min(PER_KEY_MAX, this.#perKey + 1) : Math.max(1, this.#perKey - NEW_KEY_COST)
    this.#besideFreeSlot = hasFreeSlot ? this.#besideFreeSlot + 1 : 0
    if (this.#recent.push(key) > RECENT_MAX) this.#recent.shift()
  }

  reset(): void {
    this.#perKey = 1
  }
}
