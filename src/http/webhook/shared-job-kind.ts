/**
 * Shared job kind: routes without a scope share one kind of job, so a worker may claim the event of another route. It gives that job
 * back and claims none of the kind for a while, so that the right worker gets it if one runs.
 *
 * @module
 */

/** An idle worker with the default `pollMs` takes a job sooner. */
const REST_MS = 1_500
/** During one rest, the right worker may be resting too. */
const OFFERS_MAX = 2
const JOBS_MAX = 100_000

export class SharedJobKind {
  /** By the id of the job. */
  readonly #counts: Map<string, number> = new Map()
  #rest: NodeJS.Timeout | undefined

  get isResting(): boolean {
    return this.#rest !== undefined
  }

  /** Returns false if the job has come back so often that no other worker seems to want it. */
  offer(id: string): boolean {
    const count = this.#counts.get(id) ?? 0
    if (count === OFFERS_MAX) {
      this.#counts.delete(id)
      return false
    }
    if (this.#counts.size === JOBS_MAX) this.restart()
    this.#counts.set(id, count + 1)
    clearTimeout(this.#rest)
    this.#rest = setTimeout(() => {
      this.#rest = undefined
    }, REST_MS).unref()
    return true
  }

  /** After a job of the own route: other workers may have rested because of it, and missed the offers. */
  restart(): void {
    this.#counts.clear()
  }
}
