/**
 * Sends one request for each item of a list, a few at a time.
 *
 * @module
 */

/** Most requests at a time of one call, so that handlers keep their connections. */
export const REQUESTS_MAX = 8

/** A failure is thrown after the other requests of its group have ended. */
export async function inGroups<Item, Result>(
  items: readonly Item[],
  send: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = []
  for (let from = 0; from < items.length; from += REQUESTS_MAX) {
    for (const end of await Promise.allSettled(items.slice(from, from + REQUESTS_MAX).map(send))) {
      if (end.status === 'rejected') throw end.reason
      results.push(end.value)
    }
  }
  return results
}
