/**
 * Tick key: the key of a tick's job.
 *
 * @module
 */

/** @param at - In ISO 8601, as `toISOString` writes it. */
export function tickKey(schedule: string, at: string): string {
  return `${schedule}@${at}`
}

export function isTickKey(key: string): boolean {
  return /@\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/.test(key)
}
