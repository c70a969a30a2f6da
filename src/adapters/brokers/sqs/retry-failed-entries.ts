/**
 * Retry failed entries: repeats the failed entries of a request. The SDK only repeats a request that has failed as a whole.
 *
 * @module
 */

import { type Backoff, backoffMs, pause } from '../../../shared/waiting.ts'
import type { Failure } from './classify-error.ts'

const TRIES_MAX = 4
const RETRY: Backoff = { minMs: 50, maxMs: 1_000 }

/**
 * @param send - Returns one element for each entry: undefined if it has succeeded.
 * @returns The entries that have failed in the end.
 */
export async function sendUntilDone<Entry>(
  batch: readonly Entry[],
  send: (open: readonly Entry[]) => Promise<readonly (Failure | undefined)[]>,
  mayRepeat: (failure: Failure, entry: Entry) => boolean,
  signal: AbortSignal,
): Promise<Map<Entry, Failure>> {
  const failed = new Map<Entry, Failure>()
  for (let open = batch, tries = 0; open.length > 0 && tries < TRIES_MAX; tries += 1) {
    if (tries > 0) await pause(backoffMs(tries, RETRY), signal)
    const failures = await send(open)
    open = open.filter((entry, at) => {
      const failure = failures[at]
      if (failure === undefined) failed.delete(entry)
      else failed.set(entry, failure)
      return failure !== undefined && mayRepeat(failure, entry)
    })
  }
  return failed
}
