/**
 * At most once: rows that are deleted before they are published, so that no crash or lost confirm can repeat them. (R52)
 *
 * The delete is fenced and on disk before the publish. The rows never enter the window: they are not parked, stop no key
 * and take no room from other messages. A prefix of their `encoding` marks them.
 *
 * @module
 */

import type { OutgoingMessage, Publisher } from '../../contracts/broker/contract.ts'
import type {
  LaneLease,
  LaneStep,
  OutboxStore,
  ParkReason,
  PendingRow,
} from '../../contracts/store/outbox/outbox-store.ts'
import type { Wake } from '../../shared/wakeable-sleep.ts'
import { AT_MOST_ONCE } from '../outbox/message.ts'
import type { LeaseTracker } from './lease-tracker.ts'
import type { RelaySettings } from './options.ts'
import { NOT_AT_MOST_ONCE, toOutgoing } from './sender.ts'

/** If a full window gets no answer for this long, further rows are dropped, because the lane cannot read past them. */
const STALLED_MS = 1_000
const REASONS = { returned: 'returned', refused: 'refused', invalid: 'refused', disconnected: 'unconfirmed' } as const

export function isAtMostOnce({ encoding }: PendingRow): boolean {
  return encoding !== 'text' && encoding.startsWith(AT_MOST_ONCE)
}

/** `toOutgoing` refuses the prefix, so no other path can publish such a row. */
export function toOutgoingOnce(row: PendingRow): OutgoingMessage | string {
  const message = toOutgoing({ ...row, encoding: row.encoding.slice(AT_MOST_ONCE.length) })
  return typeof message === 'string' ? message : { ...message, atMostOnce: true }
}

/** Deletes the rows. Only a relay of an earlier release can have parked one. */
export async function deleteRows(
  { store, leaseMs, history }: { readonly store: OutboxStore; readonly leaseMs: number; readonly history: boolean },
  lease: LaneLease,
  rows: readonly PendingRow[],
): Promise<LaneStep> {
  const options = { history, progress: false, limit: 1 }
  const parked = rows.filter((row) => 'attempts' in row).map((row) => row.seq)
  const pending = rows.filter((row) => !('attempts' in row)).map((row) => row.seq)
  if (parked.length > 0 && (await store.settleParked(lease, leaseMs, parked, options)).kind === 'lost') return 'lost'
  return await store.settle(lease, leaseMs, pending, options)
}

export class AtMostOnceRows {
  readonly #settings: RelaySettings
  readonly #own: LeaseTracker
  readonly #publisher: Publisher
  readonly #wake: Wake
  /** Read and not deleted yet, by seq. */
  readonly #readAhead = new Map<number, PendingRow>()
  #bytes = 0
  #flights = 0
  #confirmed = 0
  #answeredAt = 0

  constructor(settings: RelaySettings, own: LeaseTracker, publisher: Publisher, wake: Wake) {
    this.#settings = settings
    this.#own = own
    this.#publisher = publisher
    this.#wake = wake
  }

  get flights(): number {
    return this.#flights
  }

  get isEmpty(): boolean {
    return this.#readAhead.size === 0 && this.#flights === 0
  }

  /** Whether the lane may read more rows. */
  get hasRoom(): boolean {
    return this.#readAhead.size < this.#settings.batchMax && this.#bytes < this.#settings.bytesMax
  }

  /** When `send` has something to do. */
  get dueAt(): number {
    if (this.#readAhead.size === 0) return Number.POSITIVE_INFINITY
    return this.#flights < this.#settings.windowMax ? 0 : this.#answeredAt + STALLED_MS
  }

  /** `others` and the rows here: a read must leave them out. */
  heldWith(others: number[]): number[] {
    return this.#readAhead.size === 0 ? others : [...others, ...this.#readAhead.keys()]
  }

  /** Keeps the rows that are sent at most once. @returns the others, and those that the lane has to quarantine. */
  take<Row extends PendingRow>(rows: readonly Row[]): readonly Row[] {
    if (!rows.some(isAtMostOnce)) return rows
    const others: Row[] = []
    for (const row of rows) {
      if (!isAtMostOnce(row)) others.push(row)
      else if (this.#isRefused(row)) others.push({ ...row, unreadable: NOT_AT_MOST_ONCE })
      else if (!this.#readAhead.has(row.seq)) {
        this.#readAhead.set(row.seq, row)
        this.#bytes += row.payload.length
      }
    }
    return others
  }

  /** If the delete fails, the rows stay here and it is tried again. Does not wait for the broker's answers. */
  async send(): Promise<void> {
    const rows = [...this.#readAhead.values()]
    const isStalled = this.#flights >= this.#settings.windowMax
    const at = performance.now()
    if (!this.#own.answered(await deleteRows(this.#settings, this.#own.lease, rows), at)) return
    this.#readAhead.clear()
    this.#bytes = 0
    if (!isStalled) this.#answeredAt = performance.now()
    for (const row of rows) {
      if (isStalled) this.#dropped(row, 'unconfirmed', 'the broker does not confirm earlier messages')
      else this.#publish(row)
    }
  }

  #isRefused(row: PendingRow): boolean {
    const { broker } = this.#settings
    if (broker.refusesAtMostOnce === undefined) return false
    const message = toOutgoingOnce(row)
    return typeof message !== 'string' && broker.refusesAtMostOnce(message)
  }

  #publish(row: PendingRow): void {
    const message = toOutgoingOnce(row)
    if (typeof message === 'string') return this.#dropped(row, 'refused', message)
    const { id, topic, orderingKey } = row
    this.#flights += 1
    this.#publisher.publish(message, (result) => {
      this.#flights -= 1
      this.#answeredAt = performance.now()
      if (result.kind === 'confirmed') this.#confirmed += 1
      else this.#dropped({ id, topic, orderingKey }, REASONS[result.kind], result.reason)
      this.#answered()
    })
  }

  /** Runs for every message, so it reports confirms in batches, and wakes the lane only if that can go on. */
  #answered(): void {
    const { emit, batchMax, windowMax } = this.#settings
    if (this.#confirmed >= batchMax || (this.#flights === 0 && this.#confirmed > 0)) {
      emit({ event: 'published', lane: this.#own.lease.lane, count: this.#confirmed })
      this.#confirmed = 0
    }
    if (this.#flights === 0 || this.#flights === windowMax - 1) this.#wake.notify()
  }

  #dropped(row: Pick<PendingRow, 'id' | 'topic' | 'orderingKey'>, reason: ParkReason, cause: string): void {
    const { id: messageId, topic } = row
    const { lane } = this.#own.lease
    const report = { event: 'dropped', lane, messageId, topic, reason, cause, attempt: 1, delayMs: Infinity } as const
    this.#settings.stream?.unpublished(report, row.orderingKey)
    this.#settings.emit(report)
  }
}
