/**
 * Given up: the job that was to finish a request has stopped trying.
 *
 * @module
 */

/**
 * For an operation that is neither held nor due: its finishing job has given up. Then a call without an effect lists it too,
 * because the job was to make that call. A request that its own handler has refused is owed nothing.
 */
export function isGivenUp({ kind, reason }: { readonly kind: string | null; readonly reason: string | null }): boolean {
  return kind !== null && reason !== 'RequestRefused'
}
