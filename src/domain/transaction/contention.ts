/**
 * Contention: on a store whose writers do not wait for each other, a conflict only means that a row is in use. Trying again
 * until the time limit takes the place of PostgreSQL's wait for the lock.
 *
 * @module
 */

import type { StoreTraits } from '../../contracts/store/traits.ts'
import type { OnceError } from '../../shared/errors.ts'
import { processWide } from '../../shared/process-wide.ts'
import { backoffMs, pause } from '../../shared/waiting.ts'

const RETRY = { minMs: 5, maxMs: 250 }

/** Replaces the usual hint of the error code, because the database is running. */
export const AFTER_CONFLICT = { hint: 'Concurrent transactions used the same data. Retry with the same key.' }

/** What a store with queues knows about a conflict. */
export interface ConflictFacts {
  /** For a route's warning: the call, and another way to write it. */
  readonly advice: string | undefined
  /** Set if the store has refused to let the work wait any longer. */
  readonly overload: OnceError | undefined
  /** Waits until the next try has its turn, which must then open at once. False if the store could not wait. */
  beforeRetry(isOver: () => boolean): Promise<boolean>
}

const known = /* @__PURE__ */ processWide('conflicts', () => new WeakMap<object, ConflictFacts>())

export function withConflictFacts<E>(error: E, facts: ConflictFacts | undefined): E {
  if (facts !== undefined && typeof error === 'object' && error !== null) known.set(error, facts)
  return error
}

export function conflictFactsOf(error: unknown): ConflictFacts | undefined {
  return known.get(error as object)
}

/** The conflicts of one call. Made at the first. */
export class Contention {
  /** Conflicts that were waited out. */
  waits = 0
  readonly #untilMs: number
  readonly #isStopped: (() => boolean) | undefined

  constructor({ traits }: { readonly traits?: StoreTraits | undefined }, limitMs: number, isStopped?: () => boolean) {
    this.#untilMs = traits?.conflictsAtOnce === true ? performance.now() + limitMs : 0
    this.#isStopped = isStopped
  }

  /** Waits and returns true if the call may try again; false if this conflict uses up an attempt. */
  async waitOut(error: unknown, signal?: AbortSignal): Promise<boolean> {
    const isOver = () => performance.now() >= this.#untilMs || signal?.aborted === true || this.#isStopped?.() === true
    if (isOver()) return false
    this.waits += 1
    if (!(await conflictFactsOf(error)?.beforeRetry(isOver))) await pause(backoffMs(this.waits, RETRY), signal)
    return true
  }
}
