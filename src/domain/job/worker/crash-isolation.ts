/**
 * Crash isolation: a suspect (../../claim/suspects.ts) runs alone. A crash ends every job of the process,
 * and their leases run out together, so they would otherwise meet the same crash until all are parked. (I15)
 *
 * The workers of one `once` pause their claims, wait for their running jobs, and then one of them claims the suspect. Each wait is
 * bounded, because a job may run for hours, or wait for another one. An ordinary job that still meets a crash twice becomes a
 * suspect itself, and suspects are kept apart for longer.
 *
 * @module
 */

import { SUSPECT_CRASHES } from '../../claim/suspects.ts'

/** Longest pause of ordinary claims before a suspect starts, and again after its start, milliseconds. */
const PAUSE_MS = 10_000
/** Longest wait of the next suspect, milliseconds. It doubles with each further crash, which shows that it was too short. */
const APART_MS = 30_000

export class CrashIsolation {
  /** The running jobs and the claims on their way, of all these workers, with the monotonic instant of their start. */
  readonly busy: Map<object, number> = new Map()
  #asker: object | undefined
  #askedMs = 0
  /** The suspect that has started last, while it runs. */
  #suspect: { readonly sinceMs: number } | undefined
  #apartUntilMs = Number.NEGATIVE_INFINITY

  /** This worker has room for a suspect that it has known since `sinceMs`. */
  ask(worker: object, sinceMs: number): void {
    if (this.#asker !== undefined) return
    if (this.#suspect !== undefined && performance.now() < this.#apartUntilMs) return
    this.#asker = worker
    this.#askedMs = Math.max(sinceMs, this.#apartUntilMs)
  }

  /** What this worker may claim now: ordinary jobs, none, or one job that may be a suspect. */
  turnOf(worker: object): 'usual' | 'pause' | 'alone' {
    if (this.#asker === undefined && this.#suspect === undefined) return 'usual'
    const nowMs = performance.now()
    const isOver = (sinceMs: number) => nowMs - sinceMs >= PAUSE_MS
    if (this.#asker === worker)
      return isOver(this.#askedMs) || [...this.busy.values()].every(isOver) ? 'alone' : 'pause'
    // The asker's claim may hang.
    if (this.#asker !== undefined) return isOver(this.#askedMs + PAUSE_MS) ? 'usual' : 'pause'
    return this.#suspect === undefined || isOver(this.#suspect.sinceMs) ? 'usual' : 'pause'
  }

  /** @param isLast - One more crash parks this suspect, so no other one starts before `ended` resolves. */
  runs(ended: Promise<unknown>, crashes: number, isLast: boolean): void {
    const suspect = { sinceMs: performance.now() }
    this.#suspect = suspect
    this.#apartUntilMs = isLast
      ? Number.POSITIVE_INFINITY
      : suspect.sinceMs + APART_MS * 2 ** (crashes - SUSPECT_CRASHES)
    void ended.then(() => {
      if (this.#suspect !== suspect) return
      this.#suspect = undefined
      this.#apartUntilMs = performance.now()
    })
  }

  /** This worker no longer waits for its turn. */
  withdraw(worker: object): void {
    if (this.#asker === worker) this.#asker = undefined
  }
}

const byRegistry = /* @__PURE__ */ new WeakMap<object, CrashIsolation>()

/** Found by the registry, because a listener's worker has a copy of the engine. */
export function crashIsolationOf({ registry }: { readonly registry: object }): CrashIsolation {
  const shared = byRegistry.get(registry) ?? new CrashIsolation()
  byRegistry.set(registry, shared)
  return shared
}
