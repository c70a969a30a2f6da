/**
 * Recent jobs: the last ones that this process has claimed or added. Nothing else knows of a job whose start a fail-over has lost.
 *
 * @module
 */

import type { Lease } from '../../../../contracts/store/job/job-store.ts'

/** Minutes of lag at a hundred jobs a second, in less than 5 MB. */
const KEPT = 20_000
/** After an outage, most of these claims are never asked for again. */
const UNRESOLVED_MAX = 1_000

export class JobMemory {
  readonly claimed: RecentJobs = new RecentJobs()
  readonly added: RecentJobs = new RecentJobs()
  readonly #unresolved = new Set<string>()

  /** A claim without an answer counts only if its owner finds its token. Otherwise nothing has run, and its retry is new work. */
  mayHaveClaimed(token: string): void {
    if (this.#unresolved.size >= UNRESOLVED_MAX) this.#unresolved.clear()
    this.#unresolved.add(token)
  }

  found({ id, token, fence }: Pick<Lease, 'id' | 'token' | 'fence'>): void {
    if (fence > 0n && this.#unresolved.delete(token)) this.claimed.add(id)
  }
}

export interface RecentJob {
  readonly id: string
  readonly kind: string | null
  readonly startedBy: string | null
  /** By the clock of this process. */
  readonly atMs: number
}

export class RecentJobs {
  readonly #jobs: RecentJob[] = []
  #next = 0

  add(id: string, kind: string | null = null, startedBy: string | null = null): void {
    this.#jobs[this.#next] = { id, kind, startedBy, atMs: Date.now() }
    this.#next = (this.#next + 1) % KEPT
  }

  /** Oldest first. */
  since(atMs: number): RecentJob[] {
    return [...this.#jobs.slice(this.#next), ...this.#jobs.slice(0, this.#next)].filter((job) => job.atMs >= atMs)
  }

  /** Whether no job since that time has been forgotten. */
  covers(atMs: number): boolean {
    const oldest = this.#jobs[this.#next]
    return oldest === undefined || oldest.atMs < atMs
  }
}
