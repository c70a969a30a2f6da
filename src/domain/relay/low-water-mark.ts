/**
 * Low-water mark: the seq from which a lane reads. While an old snapshot keeps deleted rows, a read from the lowest seq would pass all
 * of them each time.
 *
 * A row below the low-water mark would be sent late and out of order (I8). A row enters the outbox in three ways, and none ends there:
 *
 * 1. A writer commits it. Numbers are drawn in rising order, so after a row was read, every lower number has been drawn. The
 *    store then names the open writers. After these have ended, the numbers up to that row are *closed*. A later read shows
 *    the lowest row that is left, and the low-water mark rises to that row, but not beyond the closed numbers.
 * 2. This owner returns it from the parked rows, and drops the low-water mark first.
 * 3. An operator redrives it, or a fail-over makes the store draw numbers again. Both end the store's *era*. Each read from
 *    a low-water mark also returns the era, and is repeated without a low-water mark if that has changed.
 *
 * It belongs to one ownership. A full read each minute finds rows that were inserted by hand, or
 * after a `setval` to a lower number, and the low-water mark then starts again.
 *
 * @module
 */

import type {
  LaneLease,
  LaneStep,
  NextRead,
  OutboxStore,
  ReadResult,
  Writers,
} from '../../contracts/store/outbox/outbox-store.ts'

export const FULL_READ_MS = 60_000
/** The store is asked for its writers only if the low-water mark can rise by this much. */
export const RISE_MIN = 500
/** Pause between two such questions. It doubles with each failure, because a role may lack the right to ask. */
const LOOK = { minMs: 200, maxMs: 600_000 }
/** The pause is also this many times as long as the answer took. */
const LOOK_REST = 20

export class LowWaterMark {
  readonly #store: OutboxStore
  readonly #lease: LaneLease
  /** 0: no low-water mark. */
  #seq = 0
  #fullReadAt = 0
  #era: string | undefined
  /** The highest seq that was read in this era. */
  #highest = 0
  /** No writer can commit a seq up to this one. */
  #closed = 0
  /** `seq` is closed after these writers have ended. */
  #closing: { readonly seq: number; readonly writers: readonly string[] } | undefined
  #lookAt = 0
  #failures = 0

  constructor(store: OutboxStore, lease: LaneLease) {
    this.#store = store
    this.#lease = lease
  }

  /** The numbers from the low-water mark to the highest row that was read. A read passes no more dead rows than that. */
  get span(): number {
    return this.#highest - this.#seq
  }

  shouldLook(now: number): boolean {
    return this.#highest - this.#closed >= RISE_MIN && now >= this.#lookAt && this.#store.writers !== undefined
  }

  /** Asks for the open writers. No read may be on its way. Never rejects: the lane also works without a low-water mark. */
  async look(): Promise<void> {
    const startedAt = performance.now()
    try {
      const writers = await this.#store.writers?.()
      const now = performance.now()
      this.#failures = 0
      this.#lookAt = now + Math.max(LOOK.minMs, (now - startedAt) * LOOK_REST)
      if (writers !== undefined) this.#close(writers)
    } catch {
      this.forget()
      this.#lookAt = performance.now() + Math.min(LOOK.maxMs, LOOK.minMs * 2 ** this.#failures++)
    }
  }

  /** Call before parked rows return. The next read is a full one, and finds the low-water mark again. */
  drop(): void {
    this.#seq = 0
  }

  /** Call after a failed statement: a server that has crashed may draw the numbers of lost commits again. */
  forget(): void {
    this.#seq = 0
    this.#highest = 0
    this.#closed = 0
    this.#closing = undefined
  }

  async read(reading: NextRead): Promise<ReadResult> {
    const { inFlight, limit, bytesMax, pastTopics } = reading
    const lowWaterMark = this.#current()
    const result = await this.#store.read(this.#lease.lane, inFlight, limit, bytesMax, pastTopics, lowWaterMark)
    return this.#accept(result, reading, lowWaterMark) ? result : await this.read(reading)
  }

  /** @param settleAndRead - Calls the store's method of that name. */
  async readAfter(
    settleAndRead: (reading: NextRead) => Promise<ReadResult & { readonly kind: LaneStep }>,
    reading: NextRead,
  ): Promise<ReadResult & { readonly kind: LaneStep }> {
    const lowWaterMark = this.#current()
    const result = await settleAndRead({ ...reading, lowWaterMark })
    if (result.kind === 'lost' || this.#accept(result, reading, lowWaterMark)) return result
    return { ...(await this.read(reading)), kind: result.kind }
  }

  #current(): number | undefined {
    return this.#seq === 0 || performance.now() >= this.#fullReadAt ? undefined : this.#seq
  }

  /** Raises the low-water mark after a read. @returns false if the read may have missed a row. */
  #accept(
    { rows, more, era }: ReadResult,
    { inFlight, pastTopics }: NextRead,
    lowWaterMark: number | undefined,
  ): boolean {
    if (lowWaterMark !== undefined && era !== this.#era) {
      this.forget()
      return false
    }
    // Only a full read finds such a row. If the sequence was set back, the next rows would be below the low-water mark too.
    if ((rows[0]?.seq ?? Infinity) < this.#seq) this.forget()
    this.#highest = Math.max(this.#highest, rows.at(-1)?.seq ?? 0)
    const showsLowest = pastTopics === undefined && (rows.length > 0 || more !== true)
    if (!showsLowest || this.#closed === 0) return true
    if (lowWaterMark === undefined) this.#fullReadAt = performance.now() + FULL_READ_MS
    const unread = Math.min(rows[0]?.seq ?? Infinity, this.#closed + 1)
    // A row in memory may be dropped from there, and must then be read again.
    this.#seq = inFlight.reduce((lowest, seq) => Math.min(lowest, seq), unread)
    return true
  }

  #close({ era, open }: Writers): void {
    if (era !== this.#era) {
      // The rows that were read so far may be those of another server.
      this.forget()
      this.#era = era
      this.#lookAt = 0
      return
    }
    const closing = this.#closing ?? { seq: this.#highest, writers: open }
    const isOpen = new Set(open)
    if (closing.writers.some((writer) => isOpen.has(writer))) {
      this.#closing = closing
      return
    }
    this.#closed = open.length === 0 ? this.#highest : closing.seq
    this.#closing = open.length === 0 ? undefined : { seq: this.#highest, writers: open }
  }
}
