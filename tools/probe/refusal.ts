/**
 * Refusal: the probe cannot start, or cannot trust its count.
 *
 * @module
 */

/** The message says what to type next. It may quote the service or the database, so it is not safe for a terminal yet. */
export class ProbeRefused extends Error {
  override readonly name = 'ProbeRefused'
}
