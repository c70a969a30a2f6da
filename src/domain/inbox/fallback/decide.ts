/**
 * Decide: where a message goes if an attempt has not applied it. Pure functions; ./fallback.ts acts on them. (R34)
 *
 * @module
 */

import type { InboxQuarantineReason, InboxVerdict } from '../../../contracts/store/inbox/inbox-store.ts'
import { type Backoff, backoffMs } from '../../../shared/waiting.ts'
import { UndecodableBody } from '../message/body.ts'
import { Unprocessable } from '../unprocessable.ts'

export interface RetryLimits {
  readonly attemptsMax: number
  readonly backoff: Backoff
}

/**
 * - `settle`: nothing more to do; acknowledge.
 * - `quarantine`: a person has to look at it.
 * - `wait`: it comes again from the waiting table.
 * - `again`: the same delivery is tried again here, uncounted.
 */
export type Decision =
  | { readonly kind: 'settle' }
  | { readonly kind: 'quarantine'; readonly reason: InboxQuarantineReason }
  | { readonly kind: 'wait'; readonly reason: 'failed' | 'no-handler' | 'behind'; readonly dueInMs: number }
  | { readonly kind: 'again'; readonly afterMs: number }

export type WaitDecision = Extract<Decision, { kind: 'wait' }>

/**
 * `busy` counts the `busy` verdicts so far. After a few the message moves to the store: its other owner may be frozen, and
 * a delivery that stays here uses up the prefetch.
 */
export function afterVerdict(verdict: Exclude<InboxVerdict, 'new'>, busy: number, behindMs: number): Decision {
  switch (verdict) {
    case 'duplicate':
      return { kind: 'settle' }
    case 'mismatch':
    case 'expired':
      return { kind: 'quarantine', reason: verdict }
    case 'behind':
      return { kind: 'wait', reason: 'behind', dueInMs: behindMs }
    case 'busy':
      if (busy > BUSY_MAX) return { kind: 'wait', reason: 'behind', dueInMs: behindMs }
      return { kind: 'again', afterMs: backoffMs(busy, BUSY) }
  }
}

/** Pauses while another transaction works on the same message. */
const BUSY: Backoff = { minMs: 20, maxMs: 1_000 }
/** These tries take about a second together. */
const BUSY_MAX = 6

/** `attempt` is the number of the attempt that failed, from 1. */
export function afterFailure(
  error: unknown,
  undecodable: boolean,
  attempt: number,
  limits: RetryLimits,
  random: () => number = Math.random,
): Decision {
  if (undecodable || error instanceof UndecodableBody) return { kind: 'quarantine', reason: 'undecodable' }
  if (error instanceof Unprocessable) return { kind: 'quarantine', reason: 'refused' }
  if (attempt >= limits.attemptsMax) return { kind: 'quarantine', reason: 'exhausted' }
  return { kind: 'wait', reason: 'failed', dueInMs: backoffMs(attempt, limits.backoff, random) }
}
