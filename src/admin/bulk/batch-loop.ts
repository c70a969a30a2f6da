/**
 * The loop of an act on many items: it counts them, and then acts on them in rate-limited batches until it is stopped.
 *
 * It holds one page at a time and remembers no item. So `pages` leaves out the items that an earlier run has handled, and `act`
 * refuses those that another run handles at the same time.
 *
 * @module
 */

import { booleanOption, functionOption, integerOption, signalOption } from '../../shared/options.ts'
import { callSafely } from '../../shared/safe-callback.ts'
import { pause } from '../../shared/waiting.ts'

export interface PaceOptions {
  /** Only counts, and returns a sample. Default false. */
  readonly dryRun?: boolean | undefined
  /** Ends after it has changed this many items. Default: no limit. */
  readonly limit?: number | undefined
  /** Items per second. Default 100; 1 to 100_000. */
  readonly perSecond?: number | undefined
  /** Called after the count, and after each batch. */
  readonly onProgress?: ((progress: BulkProgress) => unknown) | undefined
  /** Stops after the running batch. The report then has `stopped`. */
  readonly signal?: AbortSignal | undefined
}

export interface BulkProgress {
  /** The items that matched at the start. */
  readonly total: number
  /** The items that this call has changed. */
  readonly done: number
  /** The numbers of items that it has left as they were, by the answer that says why. */
  readonly refused: Readonly<Record<string, number>>
}

export interface PacedReport<Item> extends BulkProgress {
  /** The first ten items that matched. */
  readonly sample: readonly Item[]
  /** The signal has ended the call early. Nothing was changed if that happened during the count. */
  readonly stopped: boolean
}

export interface BulkWork<Item> {
  /** Called for the count, and again for the act. A page may be empty. */
  pages(): AsyncIterable<readonly Item[]>
  /** Returns one answer for each item. */
  act(batch: readonly Item[]): Promise<readonly string[]>
  /** The answers after which an item has changed. */
  readonly done: readonly string[]
}

export type BatchLimits = PaceOptions & { readonly dryRun: boolean; readonly limit: number; readonly perSecond: number }

export const BATCH_LIMIT_OPTIONS: readonly string[] = ['dryRun', 'limit', 'perSecond', 'onProgress', 'signal']
const SAMPLE_MAX = 10
const BATCH_MAX = 100
const BATCHES_PER_SECOND = 10

export function batchLimitsOf(where: string, options: PaceOptions): BatchLimits {
  const all = Number.MAX_SAFE_INTEGER
  return {
    dryRun: booleanOption(`${where} dryRun`, options.dryRun, false),
    limit: integerOption(`${where} limit`, options.limit, { min: 1, max: all, default: all }),
    perSecond: integerOption(`${where} perSecond`, options.perSecond, { min: 1, max: 100_000, default: 100 }),
    onProgress: functionOption(`${where} onProgress`, options.onProgress),
    signal: signalOption(`${where} signal`, options.signal),
  }
}

/** An error of `work` ends the loop. The batches before it stay done, as the last call of `onProgress` has reported. */
export async function runInBatches<Item>(limits: BatchLimits, work: BulkWork<Item>): Promise<PacedReport<Item>> {
  const { dryRun, limit, perSecond, onProgress, signal } = limits
  const progress = { total: 0, done: 0, refused: {} as Record<string, number> }
  const sample: Item[] = []
  const end = (stopped: boolean) => ({ ...progress, sample, stopped })
  const report = () => callSafely(onProgress, { ...progress, refused: { ...progress.refused } })
  const isStopped = () => signal?.aborted === true

  for await (const page of work.pages()) {
    progress.total += page.length
    sample.push(...page.slice(0, SAMPLE_MAX - sample.length))
    if (isStopped()) return end(true)
  }
  report()
  if (dryRun || progress.total === 0) return end(false)

  const size = Math.min(BATCH_MAX, Math.ceil(perSecond / BATCHES_PER_SECOND))
  let nextAt = 0
  for await (const page of work.pages()) {
    for (let at = 0; at < page.length;) {
      if (nextAt > performance.now()) await pause(nextAt - performance.now(), signal)
      if (isStopped()) return end(true)
      const batch = page.slice(at, at + Math.min(size, limit - progress.done))
      at += batch.length
      // From now, so that a slow batch is not followed by a burst.
      nextAt = performance.now() + (batch.length * 1_000) / perSecond
      for (const answer of await work.act(batch)) {
        if (work.done.includes(answer)) progress.done += 1
        else progress.refused[answer] = (progress.refused[answer] ?? 0) + 1
      }
      report()
      if (progress.done >= limit) return end(false)
    }
    if (isStopped()) return end(progress.done < progress.total)
  }
  return end(false)
}
