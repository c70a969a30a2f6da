/**
 * Read-ahead: the rows that a lane has read and not sent. Rows of one key are in the order of their seq.
 *
 * @module
 */

import type { PendingRow } from '../../contracts/store/outbox/outbox-store.ts'

/** `take`: the row leaves. `keep`: it stays. `stop`: it stays, and so do all after it. */
export type Choice = 'take' | 'keep' | 'stop'

export class ReadAhead {
  /** Those before `#next` have left. */
  #rows: PendingRow[] = []
  #next = 0
  #bytes = 0

  get size(): number {
    return this.#rows.length - this.#next
  }

  get bytes(): number {
    return this.#bytes
  }

  add(rows: readonly PendingRow[]): void {
    if (this.#next > 0) {
      this.#rows = this.#rows.slice(this.#next)
      this.#next = 0
    }
    for (const row of rows) {
      this.#rows.push(row)
      this.#bytes += row.payload.length
    }
  }

  /** Calls `pick` for each row in order. */
  walk(pick: (row: PendingRow) => Choice): void {
    const kept: PendingRow[] = []
    for (; this.#next < this.#rows.length; this.#next += 1) {
      const row = this.#rows[this.#next] as PendingRow
      const picked = pick(row)
      if (picked === 'stop') break
      if (picked === 'keep') kept.push(row)
      else this.#bytes -= row.payload.length
    }
    for (let row = kept.pop(); row !== undefined; row = kept.pop()) {
      this.#next -= 1
      this.#rows[this.#next] = row
    }
  }
}
