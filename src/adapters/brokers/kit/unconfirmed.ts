/**
 * Unconfirmed: the messages that a publisher has accepted. Each gets exactly one result, within its time. (B49)
 *
 * @module
 */

import type { PublishResult } from '../../../contracts/broker/contract.ts'
import { microtask } from '../../../shared/fake-timer-safe-waits.ts'
import { callApart } from './error-text.ts'

export interface Ticket {
  readonly settled: (result: PublishResult) => void
  readonly deadlineMs: number
}

/** The share of the time limit that is kept for a message's own request. */
const REQUEST_SHARE = 0.25

export class Unconfirmed<Entry extends Ticket> {
  /** In the order of their deadlines, so one timer serves all. */
  readonly #entries = new Set<Entry>()
  readonly #timeoutMs: number
  readonly #onOverdue: (overdue: readonly Entry[], reason: string) => void
  /** Keeps the process alive only while a result is due. */
  #timer: NodeJS.Timeout | undefined
  #onEmpty: (() => void) | undefined

  /** @param onOverdue - May settle them, or give the connection up. Those that it leaves are `disconnected`. */
  constructor(timeoutMs: number, onOverdue: (overdue: readonly Entry[], reason: string) => void) {
    this.#timeoutMs = timeoutMs
    this.#onOverdue = onOverdue
  }

  /** The deadline of a message that is accepted now. */
  get deadlineMs(): number {
    return performance.now() + this.#timeoutMs
  }

  /** Whether so little of its time is left that a request which began now could be cut off. */
  isLate({ deadlineMs }: Entry): boolean {
    return deadlineMs - performance.now() < this.#timeoutMs * REQUEST_SHARE
  }

  has(entry: Entry): boolean {
    return this.#entries.has(entry)
  }

  add(entry: Entry): void {
    this.#entries.add(entry)
    if (this.#timer === undefined) this.#watch()
    else if (this.#entries.size === 1) this.#timer.ref()
  }

  /** Later results of the same entry are ignored. Not for use inside `publish`: see `settleSoon`. */
  settle(entry: Entry, result: PublishResult): void {
    if (!this.#entries.delete(entry)) return
    callApart(entry.settled, result)
    if (this.#entries.size > 0) return
    this.#timer?.unref()
    this.#onEmpty?.()
  }

  settleAll(result: PublishResult): void {
    for (const entry of Array.from(this.#entries)) this.settle(entry, result)
  }

  /** Resolves when every message has its result. Call it once, after the last `add`. */
  async emptied(): Promise<void> {
    if (this.#entries.size > 0) {
      await new Promise<void>((resolve) => {
        this.#onEmpty = resolve
      })
    }
    clearTimeout(this.#timer)
  }

  #watch(): void {
    const [oldest] = this.#entries
    if (oldest === undefined) return
    this.#timer = setTimeout(() => this.#look(), Math.max(1, Math.ceil(oldest.deadlineMs - performance.now())))
  }

  #look(): void {
    const nowMs = performance.now()
    const overdue: Entry[] = []
    for (const entry of this.#entries) {
      if (entry.deadlineMs > nowMs) break
      overdue.push(entry)
    }
    const reason = `no confirm within ${this.#timeoutMs} ms`
    if (overdue.length > 0) this.#onOverdue(overdue, reason)
    for (const entry of overdue) this.settle(entry, { kind: 'disconnected', reason })
    this.#timer = undefined
    this.#watch()
  }
}

/** For a result that is known inside `publish`, which has to return first. */
export function settleSoon(settled: Ticket['settled'], result: PublishResult): void {
  microtask(() => settled(result))
}
