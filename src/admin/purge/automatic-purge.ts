/**
 * Automatic purge: it runs by itself, in rounds, and in one process at a time.
 *
 * A process takes its turn by advancing one line of progress. The others wait until that line is five minutes old. The owner
 * advances it again for each minute of work, and ends its round if it was overtaken. The turn only saves work: purges
 * that overlap are correct too.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import { advance } from '../../domain/progress/advance.ts'
import { progressOf } from '../../domain/progress/stream-identity.ts'
import { commandOf } from '../../shared/cli-command.ts'
import { causeOf } from '../../shared/error-text.ts'
import { isOnceError } from '../../shared/errors.ts'
import type { AutoPurgeSettings } from './auto-options.ts'
import { removeDue } from './purge.ts'

const EVERY_MS = 300_000
/** One connection, which the application gets back between batches. At most 10,000 rows a second. */
export const BATCH_LIMITS = { batchRows: 500, restMs: 50, timeMs: 60_000 } as const
/** A process that lacks a right leaves the turns to the others. */
const REFUSED_REST_MS = 3_600_000
/** The running parts report a short outage. */
const FAILURES_TO_WARN = 3

/** The state of one timer. */
export interface Rounds extends AutoPurgeSettings {
  readonly signal: AbortSignal
  /** In a row. */
  failures: number
}

/** @returns milliseconds until the next look. */
export async function purgeIfDue(engine: Engine<unknown>, rounds: Rounds): Promise<number> {
  try {
    const restMs = await round(engine, rounds)
    rounds.failures = 0
    return restMs
  } catch (error) {
    // Another process is taking the turn, or the pool has ended after a stop.
    if (isOnceError(error, 'OPERATION_IN_PROGRESS') || rounds.signal.aborted) return EVERY_MS
    rounds.failures += 1
    const isRefused = isOnceError(error, 'SCHEMA_MISSING')
    if (isRefused || rounds.failures >= FAILURES_TO_WARN) {
      const next = (isRefused && error.hint) || 'It tries again by itself.'
      warn(engine, isOnceError(error) ? error.code : 'other', `${causeOf(error)}. ${next}`, error)
    }
    return isRefused ? REFUSED_REST_MS : EVERY_MS
  }
}

async function round(engine: Engine<unknown>, { historyMs, signal }: Rounds): Promise<number> {
  const { store, parts, traits } = engine
  if (signal.aborted || (traits.expiresItself === true && historyMs === undefined)) return EVERY_MS
  const line = progressOf('purge', 'effectively-once', 'turn')
  const hasTurns = !parts.missing.includes('progress')
  // A standby refuses this read.
  const { number, ageMs } = hasTurns ? await store.progress.read(line.id) : { number: 0, ageMs: null }
  // The age is negative after the clock was set back.
  if (ageMs !== null && Math.abs(ageMs) < EVERY_MS) return Math.min(EVERY_MS, EVERY_MS - ageMs)
  // If waiting messages were hidden, their marks would be removed.
  await store.moves?.requireAllRows()
  if ((await store.outbox.isForeign?.()) === true) {
    const next = `If it replaces the original with every commit, run ${commandOf('adopt')}.`
    warn(engine, 'foreign', `This database was moved or copied. ${next}`)
    return EVERY_MS
  }
  const take = (from: number) => advance(engine, line, { number: from }, async () => ({ position: '1' }))
  for (let from = number; !signal.aborted; from++) {
    if (hasTurns && (await take(from)) !== 'advanced') break
    if ((await removeDue(engine, { ...BATCH_LIMITS, historyMs, signal })).complete) break
  }
  return EVERY_MS
}

function warn({ reporter }: Engine<unknown>, about: string, cause: string, error?: unknown): void {
  const message = `This process cannot purge expired rows, so the tables may grow. ${cause} If another one purges, set purge: false`
  reporter.report('purge-failed', message, about, { error })
}
