/**
 * Batcher: concurrent callers share one statement of many rows, and one commit.
 *
 * While statements are in flight, the next callers gather. A single caller never waits. Rows are sorted by key, and a
 * key appears only once in a statement. If the server refuses a statement, its rows are halved until the bad one fails
 * alone.
 *
 * @module
 */

import { after, soon } from './fake-timer-safe-waits.ts'

/** Statements of one sort under way at once. */
const IN_FLIGHT_MAX = 2
/** Most rows of a statement. A claim takes a lock for each, and the server's table of locks is shared by all. */
const ROWS_MAX = 100
/** A statement is closed when its rows are about this big, in characters. A bigger row goes alone. */
const CHARS_MAX = 1_000_000

/** A statement that has taken this long probably waits for a lock, milliseconds. */
const LOCKED_MS = 100

export interface BatcherOptions<T, A> {
  keyOf(item: T): string
  /** About how many characters it sends, beyond a constant. */
  sizeOf(item: T): number
  /**
   * Sends one statement and returns the answers in the order of `items`. It may reject only if nothing was written,
   * because it can be called again with some of the items. An item that needs a statement of its own is answered with a
   * promise.
   */
  run(items: readonly T[]): Promise<readonly (A | Promise<A>)[]>
  /** Whether the other rows may pass without the one that caused this error of `run`. Default: no. */
  isOfOneRow?(error: unknown): boolean
}

interface Waiting<T, A> {
  readonly item: T
  readonly key: string
  resolve(answer: A | Promise<A>): void
  reject(error: unknown): void
}

export class Batcher<T, A> {
  readonly #options: BatcherOptions<T, A>
  #gathered: Waiting<T, A>[] = []
  #inFlight = 0
  #scheduled = false

  constructor(options: BatcherOptions<T, A>) {
    this.#options = options
  }

  add(item: T): Promise<A> {
    return new Promise((resolve, reject) => {
      this.#gathered.push({ item, key: this.#options.keyOf(item), resolve, reject })
      this.#schedule()
    })
  }

  #schedule(): void {
    if (this.#scheduled || this.#inFlight >= IN_FLIGHT_MAX || this.#gathered.length === 0) return
    this.#scheduled = true
    // Flush after this turn of the event loop, so that the callers of all its sockets and timers join the same statement.
    soon(() => {
      this.#scheduled = false
      const batch = this.#next()
      if (batch.length === 0) return
      this.#inFlight += 1
      void this.#settle(batch).finally(() => {
        this.#inFlight -= 1
        this.#schedule()
      })
      this.#schedule()
    })
  }

  /** Takes the rows of the next statement. The others keep their order. */
  #next(): readonly Waiting<T, A>[] {
    const taken = new Map<string, Waiting<T, A>>()
    const left: Waiting<T, A>[] = []
    let size = 0
    for (const waiting of this.#gathered) {
      const own = this.#options.sizeOf(waiting.item)
      const fits = taken.size === 0 || (taken.size < ROWS_MAX && size + own <= CHARS_MAX)
      if (!fits || taken.has(waiting.key)) {
        left.push(waiting)
        continue
      }
      size += own
      taken.set(waiting.key, waiting)
    }
    this.#gathered = left
    return [...taken.values()].sort((one, other) => (one.key < other.key ? -1 : 1))
  }

  /** Never rejects: errors go to the callers. */
  async #settle(batch: readonly Waiting<T, A>[]): Promise<void> {
    try {
      const answers = await this.#options.run(batch.map((waiting) => waiting.item))
      for (const [index, waiting] of batch.entries()) waiting.resolve(answers[index] as A)
    } catch (error) {
      if (batch.length === 1 || this.#options.isOfOneRow?.(error) !== true) {
        for (const waiting of batch) waiting.reject(error)
        return
      }
      const half = batch.length >> 1
      await this.#settle(batch.slice(0, half))
      await this.#settle(batch.slice(half))
    }
  }
}

/** The result of `run` for an item whose statement may wait for a lock. A slow one stops holding up the next batch. */
export function alone<A>(answer: Promise<A>): Promise<readonly Promise<A>[]> {
  return new Promise((resolve) => {
    const end = () => {
      cancel()
      resolve([answer])
    }
    const cancel = after(LOCKED_MS, end)
    answer.then(end, end)
  })
}
