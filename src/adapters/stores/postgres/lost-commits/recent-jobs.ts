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

  /**
   * By id, how many milliseconds ago each job was first claimed since `atMs`. An age needs no agreement of the clocks.
   *
   * @param atMs - By the clock of this process.
   */
  agesSince(atMs: number): Record<string, number> {
    const nowMs = Date.now()
    const ages: Record<string, number> = {}
    for (const [at, id] of this.#ids.entries()) {
      const claimedAtMs = this.#claimedAtMs[at] ?? 0
      if (claimedAtMs >= atMs) ages[id] = Math.max(ages[id] ?? 0, nowMs - claimedAtMs)
    }
    return ages
  }
}
