/**
 * Sends one request for each item of a list, a few at a time.
 *
 * @module
 */

import { inPool } from '../../../shared/in-pool.ts'

/** Most requests at a time of one call, so that handlers keep their connections. */
export const REQUESTS_MAX = 8

export function fewAtATime<Item, Result>(
  items: readonly Item[],
  send: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  return inPool(items, REQUESTS_MAX, send)
}
