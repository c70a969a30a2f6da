/**
 * Stopped keys: ordering keys with a parked row, or with a quarantined one that stops them. Their later rows are parked too.
 *
 * @module
 */

import type { PendingRow, StoppedKey } from '../../contracts/store/outbox/outbox-store.ts'

/** Gives a later row of a stopped key to the listeners. After it has returned false, it must get no further row. */
export type Follow = (row: PendingRow) => boolean

export class StoppedKeys {
  /** The lowest parked or stopping row of each key. */
  readonly #seqs: Map<string, number> = new Map()
  /** Only for keys of which listeners have got every parked row. A new owner cannot know that of any key. */
  readonly #follows: Map<string | null, Follow> = new Map()
  #stops = 0

  get size(): number {
    return this.#seqs.size
  }

  /** Grows with every stop of a key, so a caller can detect one that happened while it waited. */
  get stops(): number {
    return this.#stops
  }

  isBehind({ orderingKey, seq }: Pick<PendingRow, 'orderingKey' | 'seq'>): boolean {
    if (this.#seqs.size === 0 || orderingKey === null) return false
    const stop = this.#seqs.get(orderingKey)
    return stop !== undefined && stop < seq
  }

  stop({ orderingKey, seq }: Pick<PendingRow, 'orderingKey' | 'seq'>, follow?: Follow): void {
    this.#stops += 1
    if (orderingKey === null) return
    const known = this.#seqs.get(orderingKey)
    if (known === undefined && follow !== undefined) this.#follows.set(orderingKey, follow)
    if (known === undefined || seq < known) this.#seqs.set(orderingKey, seq)
  }

  /** Call for each row that is parked after an earlier one, in order. */
  parksBehind(row: PendingRow): void {
    if (this.#follows.get(row.orderingKey)?.(row) === false) this.#follows.delete(row.orderingKey)
  }

  /** `keys` flow again, except those in `next`. Default: all. */
  release(next: readonly StoppedKey[], keys: Iterable<string> = this.#seqs.keys()): void {
    for (const key of keys) this.#seqs.delete(key)
    for (const { orderingKey, seq } of next) this.#seqs.set(orderingKey, seq)
    for (const key of this.#follows.keys()) if (!this.#seqs.has(key as string)) this.#follows.delete(key)
  }
}
