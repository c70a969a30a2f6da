/**
 * Next work: decides which work a consumer starts now. A pure function; the dispatcher calls it until it says to wait.
 *
 * @module
 */

/** Longest time that a batch waits to fill up, milliseconds. */
export const LINGER_MS = 5

export interface DispatchState {
  /** The consumer is stopping, the store is unavailable, or a suspect is running. */
  readonly blocked: boolean
  /** Slots in use. A message, a batch and a write to quarantine take one each. */
  readonly running: number
  readonly concurrency: number
  /** Unusable deliveries wait to be quarantined, and that work is neither running nor pausing. */
  readonly hasRefusals: boolean
  /** There are messages that may have crashed a process, in memory or in the store. */
  readonly hasSuspects: boolean
  /** A message has ended its pause between two tries. */
  readonly hasResumed: boolean
  /** Messages in line. */
  readonly queued: number
  /** Those of `queued` that wait for a running message of their key. */
  readonly waitingForKey: number
  /** Size of a full batch; 1 for a consumer without batches. */
  readonly batchSize: number
  /** The next batch has already waited for `LINGER_MS`. */
  readonly lingered: boolean
  readonly sinceSettledMs: number
}

/**
 * - `refuse`: quarantine the unusable deliveries.
 * - `suspects`: run the suspects one by one, with nothing else running.
 * - `resume`: run the message whose pause is over.
 * - `take`: run the next message or batch in line.
 * - `linger`: give the next batch `LINGER_MS` to fill up.
 * - `wait`: start nothing until the state changes.
 */
export type DispatchStep = 'refuse' | 'suspects' | 'resume' | 'take' | 'linger' | 'wait'

export function next(state: DispatchState): DispatchStep {
  if (state.blocked || state.running >= state.concurrency) return 'wait'
  if (state.hasRefusals) return 'refuse'
  // A suspect runs alone, so a crash is counted against the message that caused it. (I15)
  if (state.hasSuspects) return state.running === 0 ? 'suspects' : 'wait'
  // A resumed message still holds its key, so others may be waiting for it.
  if (state.hasResumed) return 'resume'
  if (state.queued === state.waitingForKey) return 'wait'
  if (state.queued >= state.batchSize || state.lingered) return 'take'
  // Under load more deliveries are about to arrive, and a COMMIT costs the same for few messages as for many.
  return state.running > 0 || state.sinceSettledMs <= LINGER_MS ? 'linger' : 'take'
}
