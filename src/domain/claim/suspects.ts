/**
 * Suspects: the jobs that may crash their process, and therefore run alone. `job_claim` has the same rule in SQL. (I15)
 *
 * @module
 */

/** A single crash is too common, for example at a deploy, to slow a worker down. */
export const SUSPECT_CRASHES = 2

/**
 * A job that has since reported the end of an attempt is no suspect, or each of its retries would pause a worker. A job that one
 * more crash would park stays one.
 *
 * @param crashes - The job's `claims` before the next claim.
 * @param hasCrashedLast - Its last lease has run out.
 */
export function isSuspect(crashes: number, claimsMax: number, hasCrashedLast: boolean): boolean {
  if (crashes === 0 || crashes >= claimsMax) return false
  return crashes === claimsMax - 1 || (hasCrashedLast && crashes >= SUSPECT_CRASHES)
}
