/**
 * Feed start: the first position in the change feed of a container that has documents already.
 *
 * The position is taken first, and the container is searched for unsent messages afterwards. A message that commits in
 * between is then after the position or in the result. Such messages exist if the application has run before its relay,
 * because 0.3.0 stored no position until then. (I7)
 *
 * @module
 */

import type { Account } from '../connection/call-runner.ts'
import { statusOf } from '../connection/classify.ts'
import { idOf } from '../documents.ts'
import type { CosmosFeed, CosmosFeedStart } from '../driver-types.ts'

export const NOT_MODIFIED = 304
/** Without `top`, the gateway serves it across partitions. The index of `id` cannot be switched off alone. */
const UNSENT = 'select c.id from c where startswith(c.id, @prefix)'
/** The search is part of a relay's step, which must end within the lease. */
const SEARCH_MS_MAX = 10_000

/** @returns The end of the feed, or null if the feed must be read from its beginning. */
export async function firstPosition(account: Account, start: CosmosFeedStart): Promise<string | null> {
  const { reading } = await account.layout()
  const pageFrom = (changeFeedStartFrom: object) =>
    nextPage(account, account.container.items.getChangeFeedIterator({ maxItemCount: 1, changeFeedStartFrom }))
  if (start.Now === undefined || (await pageFrom(start.Beginning())).statusCode === NOT_MODIFIED) return null
  const { continuationToken, headers } = await pageFrom(start.Now())
  // The client sends the feed's session tokens with the search. Without them a replica that is behind could answer it.
  if (reading.consistencyLevel === 'Session' && !headers?.['x-ms-session-token']) return null
  return (await mayHaveUnsent(account)) ? null : continuationToken
}

export async function nextPage(account: Account, feed: CosmosFeed): ReturnType<CosmosFeed['readNext']> {
  try {
    return await account.ask(() => feed.readNext())
  } catch (error) {
    // The client caches its request for the container's ranges even if it failed, and would never read the feed again.
    const cache: unknown = Reflect.get(account.container.items, 'partitionKeyRangeCache')
    if (typeof cache === 'object' && cache !== null) Reflect.set(cache, 'collectionRoutingMapByCollectionId', {})
    throw error
  }
}

async function mayHaveUnsent(account: Account): Promise<boolean> {
  const { reading } = await account.layout()
  const search = account.container.items.query(
    { query: UNSENT, parameters: [{ name: '@prefix', value: idOf('messages', '') }] },
    { ...reading, maxItemCount: 1, bypassIntegratedCache: true },
  )
  const endsAtMs = performance.now() + SEARCH_MS_MAX
  try {
    // A page may be empty although more follow.
    while (search.hasMoreResults()) {
      if (performance.now() > endsAtMs) return true
      if (((await account.ask(() => search.fetchNext())).resources ?? []).length > 0) return true
    }
    return false
  } catch (error) {
    // A container without an index refuses the query.
    if (statusOf(error).code === 400) return true
    throw error
  }
}
