/**
 * Recent jobs: the last ones that this process has claimed. Nothing else knows of a job whose start a fail-over has lost.
 *
 * @module
 */

/** Minutes of lag at a hundred jobs a second, in less than 5 MB. */
const KEPT = 20_000

export class RecentJobs {
  readonly #ids: string[] = []
  readonly #claimedAtMs: number[] = []
  #next = 0

  add(jobs: readonly { readonly id: string }[]): void {
    for (const { id } of jobs) {
      this.#ids[this.#next] = id
      this.#claimedAtMs[this.#next] = Date.now()
      this.#next = (this.#next + 1) % KEPT
    }
  }

  /** @param atMs - By the clock of this process. */
  since(atMs: number): string[] {
    return [...new Set(this.#ids.filter((_, at) => (this.#claimedAtMs[at] ?? 0) >= atMs))]
  }
}
