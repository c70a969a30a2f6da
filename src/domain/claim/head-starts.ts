/**
 * Head starts of single jobs. A job's *rank* is its due time less its head start, and claims take due jobs in the order of their ranks.
 *
 * The stored due time stays the true one, so a head start makes no job due earlier, and changes no age, wait or low-water mark. The
 * jobs that have one are also in an index of their own, whose first entries a claim merges with the oldest jobs.
 *
 * @module
 */

/** Also that of a job with a call in doubt, which a backlog of jobs with head starts would otherwise keep overtaking. */
export const HEAD_START_MAX_MS = 2_592_000_000

export function rankOf(dueAtMs: number, headStartMs = 0): number {
  return dueAtMs - headStartMs
}
