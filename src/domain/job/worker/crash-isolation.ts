/**
 * Crash isolation: a job that is parked by one more crash runs alone, so that another job's crash does not park it. (I15)
 *
 * A crash counts against every job of the process. So the workers of one `once` pause their claims, wait for their running
 * jobs, and then one of them claims that job. Each pause is bounded. Two such jobs never run at the same time.
 *
 * @module
 */

/** Longest pause of other claims before such a job starts, and again after its start, milliseconds. */
const ALONE_MS = 10_000

export class CrashIsolation {
  /** Running jobs and claims on their way, of all these workers. */
  busy = 0
  #worker: object | undefined
  #isRunning = false
  #sinceMs = 0

  /** A claim of this worker has spared a job. */
  ask(worker: object): void {
    if (this.#worker !== undefined) return
    this.#worker = worker
    this.#sinceMs = performance.now()
  }

  /** What this worker may claim now: jobs as usual, none, or one job that may be on its last claim. */
  turnOf(worker: object): 'usual' | 'pause' | 'last' {
    if (this.#worker === undefined) return 'usual'
    const isOver = performance.now() - this.#sinceMs >= ALONE_MS
    if (this.#worker === worker && !this.#isRunning && (this.busy === 0 || isOver)) return 'last'
    return isOver ? 'usual' : 'pause'
  }

  /** The job of a `last` turn runs until `ended` resolves. */
  runs(ended: Promise<unknown>): void {
    this.#isRunning = true
    this.#sinceMs = performance.now()
    void ended.then(() => {
      this.#isRunning = false
      this.#worker = undefined
    })
  }

  /** This worker no longer waits for its turn. */
  withdraw(worker: object): void {
    if (this.#worker === worker && !this.#isRunning) this.#worker = undefined
  }
}

const byEngine = /* @__PURE__ */ new WeakMap<object, CrashIsolation>()

export function crashIsolationOf(engine: object): CrashIsolation {
  const shared = byEngine.get(engine) ?? new CrashIsolation()
  byEngine.set(engine, shared)
  return shared
}
