/**
 * The warnings of the heartbeat.
 *
 * @module
 */

import { isOnceError } from '../../../../../shared/errors.ts'
import type { Reporter } from '../../../../../shared/reporter.ts'
import { classify, nameOf } from '../classify.ts'
import { describeSilent, HEARTBEATS, type Silent } from './documents.ts'

export const DEAD_CONSEQUENCE = 'Writers of its documents wait until MongoDB ends it, by default after 60 to 90 s.'
export const DEAD_CURE =
  'Run another process with the same database user on a cluster that allows killSessions, or lower transactionLifetimeLimitSeconds.'

export function warnOfDead(reporter: Reporter | undefined, silent: Silent, why: string): void {
  const message = `${describeSilent(silent)} This process cannot end it, because ${why}. ${DEAD_CONSEQUENCE} ${DEAD_CURE}`
  reporter?.failed('dead-transaction', message)
}

export function warnOfBlock(reporter: Reporter | undefined, blockedMs: number, raisedMs: number): void {
  reporter?.failed(
    'event-loop-blocked',
    `The event loop was blocked for ${Math.round(blockedMs)} ms during a transaction, so other processes may take this one for ` +
      `dead and roll it back. For the retry, the limit is raised to ${Math.round(raisedMs)} ms, and falls by a second each ` +
      'minute. Move that work to a worker thread, or raise deadAfterMs of mongodb()',
  )
}

export function warnOfFailure(reporter: Reporter | undefined, error: unknown): void {
  if (mayPass(error)) return
  reporter?.failed(
    'heartbeat-failed',
    `The store cannot use ${HEARTBEATS}: ${nameOf(error)}. A dead process therefore keeps its documents for a minute or ` +
      'more. Check that the user has the role readWrite',
  )
}

/** Other parts report an outage. A duplicate key means that a later beat came first. */
export function mayPass(error: unknown): boolean {
  const kind = classify(error)
  return isOnceError(error) || kind === 'expired' || kind === 'connection' || kind === 'duplicate'
}
