/**
 * Partition throttled error: an error of a store that may concern only the partition of its request. It stays `STORE_UNAVAILABLE` for callers.
 * A consumer lets that message wait without counting an attempt, and pauses only if it cannot store the message either.
 *
 * @module
 */

import { isError } from '../../shared/unknown-values.ts'

const THROTTLED = new WeakSet<Error>()

export function ofThrottledPartition(error: Error): Error {
  THROTTLED.add(error)
  return error
}

export function isPartitionThrottled(error: unknown): boolean {
  return isError(error) && THROTTLED.has(error)
}
