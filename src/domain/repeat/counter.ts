/**
 * Counter: counts repeats in memory, so that a replay writes nothing. ./write.ts is loaded when they are first written.
 *
 * @module
 */

import type { Store } from '../../contracts/store/store.ts'
import { detached } from '../../shared/detached.ts'
import type { Registry } from '../../shared/registry.ts'
import type { Reporter } from '../../shared/reporter.ts'
import { isUnderTest } from '../standstill/unasked.ts'

/** `run` also stands for transactions and statements, `job` for its starts, and `delivery` for consumers and listeners. */
export type RepeatPart = 'request' | 'webhook' | 'run' | 'job' | 'delivery'
/** `refused`: the caller got no result, for another reason than those before it. */
export type RepeatEvent = 'repeated' | 'mismatch' | 'busy' | 'refused' | 'replaced'

export interface RepeatHost {
  readonly store: Pick<Store<unknown>, 'repeats'>
  readonly reporter: Reporter
  readonly registry: Registry
}

/** The instants are by `performance.now()`. */
export type Count = [count: number, firstMs: number, lastMs: number]

export const COUNTS_MAX = 10_000
export const WRITE_MS = 1_000

export class RepeatCounter {
  /** Oldest first, by `id`, `part`, `event` and `name` with NUL between them, which no id of a message holds. */
  readonly counts: Map<string, Count> = new Map()
  /** Repeats that found no room, or whose write failed. */
  dropped = 0
  readonly #host: RepeatHost
  #timer: NodeJS.Timeout | undefined
  #writing: Promise<number | undefined> | undefined

  constructor(host: RepeatHost) {
    this.#host = host
    host.registry.onLastStop(() => this.flush())
    host.registry.onClose(() => this.flush(true))
  }

  /** @param event - Undefined if the attempt was no repeat. */
  add(id: string, part: RepeatPart, event: RepeatEvent | undefined, name = ''): void {
    if (!event || !this.#host.store.repeats) return
    const key = `${id}\0${part}\0${event}\0${name}`
    const nowMs = performance.now()
    const known = this.counts.get(key)
    if (known) {
      known[0]++
      known[2] = nowMs
    } else if (this.counts.size < COUNTS_MAX) this.counts.set(key, [1, nowMs, nowMs])
    else this.dropped++
    this.#plan()
  }

  /**
   * Writes one batch if the pool has room, or with `isAll` everything. Never rejects.
   *
   * @returns Milliseconds to rest, after a failure.
   */
  flush(isAll?: boolean): Promise<number | undefined> {
    const write = async (before: unknown) => {
      await before
      return this.counts.size || this.dropped
        ? (await import('./write.ts')).writeRepeats(this, this.#host, isAll)
        : undefined
    }
    return (this.#writing = write(this.#writing).catch(() => undefined))
  }

  #plan(afterMs = WRITE_MS): void {
    if (this.#timer || this.#host.registry.isClosing || isUnderTest()) return
    const write = async () => {
      const restMs = await this.flush()
      this.#timer = undefined
      // After a failure only a new repeat leads to a write, or an ended pool would be tried forever.
      if (this.counts.size) this.#plan(restMs)
    }
    this.#timer = detached(() => setTimeout(write, afterMs).unref())
  }
}
