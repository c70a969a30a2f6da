/**
 * Purge: removes expired rows in short batches, until none is due or the time is over.
 *
 * Correctness does not depend on it: an expired record frees its key by itself, and an expired response is never
 * returned. A purge frees the space and actually deletes the data.
 *
 * The store's clock decides which rows are due (I14). Each batch is a transaction of its own, so no request waits for
 * more than one batch, and a killed purge loses nothing. Pending, parked, waiting and quarantined messages never
 * expire, and the marks of the last two stay with them (I13).
 *
 * @module
 */

import { UNDO_MS } from '../../contracts/store/admin/repair.ts'
import type { PurgeBatch, Purged } from '../../contracts/store/purge.ts'
import { TURNS_KEEP_MS } from '../../domain/claim/tenant-rates.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { purgeRepeats, REPEATS_KEEP_MS } from '../../domain/repeat/ids-and-retention.ts'
import { pause } from '../../shared/waiting.ts'
import { MARK_GRACE_MS, purgeLag, RECORD_GRACE_MS } from './lag.ts'
import { PURGE_OPTIONS, type PurgeOptions, type PurgeSettings } from './options.ts'

/** The result of a purge. */
export interface PurgeReport {
  /** Deleted outcomes. Their keys became free when they expired. */
  readonly records: number
  /** Deleted responses. Their keys stay in use. */
  readonly responses: number
  /** Deleted message ids of consumers. */
  readonly marks: number
  /** Deleted messages of the history. */
  readonly history: number
  /**
   * Milliseconds since the oldest remaining row expired; 0 if none remains. If this grows from purge to purge, run
   * purge more often.
   */
  readonly lagMs: { readonly operations: number; readonly marks: number; readonly history: number }
  /** False if the time was over, or the signal aborted, before everything was deleted. */
  readonly complete: boolean
}

/** One batch of one kind of row, counted. */
type Part = (batch: PurgeBatch) => Promise<Purged>

/** Implements `once.admin.purge`. */
export async function purge(engine: Engine<unknown>, options: PurgeOptions = {}): Promise<PurgeReport> {
  const settings = PURGE_OPTIONS.read('once.admin.purge', options)
  const { historyMs } = settings
  const { complete, ...counts } = await removeDue(engine, settings)
  const lagMs = {
    ...(await purgeLag(engine.store)),
    history: historyMs === undefined ? 0 : await engine.store.outbox.overdueHistoryMs(historyMs),
  }
  return { ...counts, lagMs, complete }
}

export async function removeDue(
  { store, reporter, parts: { missing } }: Engine<unknown>,
  settings: PurgeSettings,
): Promise<Omit<PurgeReport, 'lagMs'>> {
  const { historyMs } = settings
  const counts = { records: 0, responses: 0, marks: 0, history: 0 }
  const note = (name: keyof typeof counts, count: number) => {
    counts[name] += count
    if (count > 0) reporter.events.emit('purge.removed', name, { count })
  }
  const parts = new Map<Part, number>()
  parts.set(async (batch) => {
    const purged = await store.operations.purge(batch)
    note('records', purged.removed)
    note('responses', purged.erased)
    return purged
  }, RECORD_GRACE_MS)
  parts.set(async (batch) => {
    const purged = await store.inbox.purgeMarks(batch)
    note('marks', purged.removed)
    return purged
  }, MARK_GRACE_MS)
  const { repairs } = store
  if (repairs !== undefined) parts.set((batch) => repairs.purge(batch), UNDO_MS)
  parts.set((batch) => purgeRepeats(store, batch), REPEATS_KEEP_MS)
  if (!missing.includes('jobs')) {
    parts.set(async (batch) => {
      const removed = await store.jobs.tenants.purge(batch)
      return { removed, after: removed < batch.limit ? undefined : '' }
    }, TURNS_KEEP_MS)
  }
  if (historyMs !== undefined) {
    parts.set(async (batch) => {
      const purged = await store.outbox.purgeHistory(batch)
      note('history', purged.removed)
      return purged
    }, historyMs)
  }
  const complete = await untilDone(parts, settings)
  return { ...counts, complete }
}

/** The parts take turns, so that one backlog does not use all the time. @returns whether no due row is left. */
async function untilDone(parts: ReadonlyMap<Part, number>, settings: PurgeSettings): Promise<boolean> {
  const { batchRows: limit, restMs, timeMs, signal } = settings
  const endsAt = performance.now() + timeMs
  const stopped = () => signal?.aborted === true || performance.now() >= endsAt
  const left = new Map([...parts].map(([part, graceMs]): [Part, PurgeBatch] => [part, { graceMs, limit }]))
  while (left.size > 0) {
    for (const [part, batch] of left) {
      if (stopped()) return false
      const { after } = await part(batch)
      if (after === undefined) left.delete(part)
      else left.set(part, { ...batch, after })
      if (restMs > 0 && left.size > 0 && !stopped()) await pause(Math.min(restMs, endsAt - performance.now()), signal)
    }
  }
  return true
}
