/**
 * Turn: a work with `serializeBy` waits for its names without a connection.
 *
 * Only the store's locks exclude. The lines of this process let only their first work ask the store.
 * A work joins all its lines in one instant, and keeps no lock of the store while it waits, so no deadlock is possible.
 *
 * @module
 */

import type { AnyVerdict, GuardedTransaction } from '../../contracts/store/transaction/guarded-transaction.ts'
import type { NameLocks } from '../../contracts/store/transaction/name-locks.ts'
import { OnceError } from '../../shared/errors.ts'
import { backoffMs, pause } from '../../shared/waiting.ts'
import { Wake } from '../../shared/wakeable-sleep.ts'
import { endByVerdict } from './early-end.ts'
import type { FlowHost } from './run-transaction.ts'

const LINE_MAX = 10_000
const POLL = { minMs: 2, maxMs: 50 }
/** A line that never empties pauses once in so long, so that the poll of another process finds the name free. */
const STREAK_MS = 500

export interface TurnLimits {
  readonly waitMs: number
  readonly signal?: AbortSignal | undefined
  readonly onWait?: (() => void) | undefined
}

interface Line {
  /** In the order of arrival. */
  readonly turns: Set<Turn>
  yieldAtMs: number
}

const linesOfHosts = new WeakMap<FlowHost, Map<string, Line>>()

/** One call keeps its turn through all its tries, and then calls `leave`. */
export class Turn {
  readonly #all: Map<string, Line>
  readonly #own = new Map<string, Line>()
  readonly #limits: TurnLimits
  readonly #wake = new Wake()

  /** @throws {OnceError} TOO_BUSY. */
  constructor(host: FlowHost, digests: readonly string[], limits: TurnLimits) {
    this.#all = linesOfHosts.get(host) ?? new Map()
    linesOfHosts.set(host, this.#all)
    this.#limits = limits
    if (digests.some((digest) => this.#all.get(digest)?.turns.size === LINE_MAX))
      throw tooBusy(`${LINE_MAX} works are already waiting for this name of serializeBy`)
    for (const digest of digests) {
      const line = this.#all.get(digest) ?? { turns: new Set(), yieldAtMs: performance.now() + STREAK_MS }
      line.turns.add(this)
      this.#all.set(digest, line)
      this.#own.set(digest, line)
    }
  }

  /**
   * Opens transactions until one holds the names, or its question ends the try. The flow must be `eager` to get that answer.
   *
   * @throws {OnceError} TOO_BUSY; or the reason of the signal.
   */
  async open<T extends GuardedTransaction<unknown, AnyVerdict, never>>(
    open: (names: NameLocks) => Promise<T>,
  ): Promise<T> {
    const untilMs = performance.now() + this.#limits.waitMs
    const lines = [...this.#own.values()]
    while (lines.some((line) => firstOf(line) !== this)) await this.#sleep(Infinity, untilMs)
    const tired = lines.filter(({ yieldAtMs }) => yieldAtMs <= performance.now())
    if (tired.length > 0) await pause(POLL.maxMs)
    for (let polls = 1; ; polls++) {
      for (const line of polls === 1 ? tired : lines) line.yieldAtMs = performance.now() + STREAK_MS
      const names: NameLocks = { digests: [...this.#own.keys()] }
      const transaction = await open(names)
      const verdict = await transaction.ask().catch(() => undefined)
      if (verdict === undefined || endByVerdict(verdict) !== undefined || names.areHeld === true) return transaction
      await transaction.rollback()
      await this.#sleep(backoffMs(polls, POLL), untilMs)
    }
  }

  leave(): void {
    for (const [digest, line] of this.#own) {
      line.turns.delete(this)
      const next = firstOf(line)
      if (next === undefined) this.#all.delete(digest)
      else next.#wake.notify()
    }
  }

  async #sleep(ms: number, untilMs: number): Promise<void> {
    const { waitMs, signal, onWait } = this.#limits
    const leftMs = untilMs - performance.now()
    signal?.throwIfAborted()
    if (leftMs <= 0) throw tooBusy(`Other works held a name of serializeBy for ${waitMs} ms`)
    onWait?.()
    const wake = () => this.#wake.notify()
    signal?.addEventListener('abort', wake)
    await this.#wake.sleep(Math.min(ms, leftMs))
    signal?.removeEventListener('abort', wake)
  }
}

function firstOf({ turns }: Line): Turn | undefined {
  return turns.values().next().value
}

function tooBusy(message: string): OnceError {
  const hint =
    'Retry with the same key; if this happens often, shorten those works or raise waitMs (in a step, timeoutMs).'
  return new OnceError('TOO_BUSY', message, { hint })
}
