/**
 * Job key: rows have a job's key only as a hash, so lists read it from the payload.
 *
 * @module
 */

/** Returns the key in a job's stored payload, or null. It never throws, so that one damaged payload cannot fail a list. */
export function keyInPayload(payload: string | null): string | null {
  try {
    const stored = JSON.parse(payload ?? 'null') as { readonly key?: unknown; readonly exactKey?: unknown } | null
    const key = stored?.key ?? stored?.exactKey
    return typeof key === 'string' ? key : null
  } catch {
    return null
  }
}
