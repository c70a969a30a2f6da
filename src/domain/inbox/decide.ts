/**
 * Decide: what becomes of a message after one attempt. Pure; the shell in ./processor.ts does it. (R34)
 *
 * @module
 */

import type { InboxQuarantineReason, InboxVerdict } from '../../contracts/store/inbox.ts'
import { type Backoff, backoffMs } from '../../shared/waiting.ts'
import { UndecodableBody } from './body.ts'
import { Unprocessable } from './unprocessable.ts'

export interface Limits {
  readonly attemptsMax: number
  readonly backoff: Backoff
}

/**
 * - `settle`: nothing more to do; acknowledge.
 * - `quarantine`: a person has to look at it.
 * - `wait`: it comes again from the waiting table.
 * - `again`: the same delivery is tried again here, uncounted.
 */
export type Next =
  | { readonly kind: 'settle' }
  | { readonly kind: 'quarantine'; readonly reason: InboxQuarantineReason }
  | { readonly kind: 'wait'; readonly reason: 'failed' | 'no-handler' | 'behind'; readonly dueInMs: number }
  | { readonly kind: 'again'; readonly afterMs: number }

/**
 * After the store's verdict against running it. `busy` counts how often in a row that was the answer: its owner may be
 * frozen, and a delivery that is kept for long takes the place of another one.
 */
export function afterVerdict(verdict: Exclude<InboxVerdict, 'new'>, busy: number, behindMs: number): Next {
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

/** While the same message is worked on elsewhere. */
const BUSY: Backoff = { minMs: 20, maxMs: 1_000 }
/** So often, in about a second, it is tried again where it is; then it waits in the store. */
const BUSY_MAX = 6

/** After a failed attempt, the `attempt`-th. */
export function afterFailure(
  error: unknown,
  undecodable: boolean,
  attempt: number,
  limits: Limits,
  random: () => number = Math.random,
): Next {
  if (undecodable || error instanceof UndecodableBody) return { kind: 'quarantine', reason: 'undecodable' }
  if (error instanceof Unprocessable) return { kind: 'quarantine', reason: 'refused' }
  if (attempt >= limits.attemptsMax) return { kind: 'quarantine', reason: 'exhausted' }
  return { kind: 'wait', reason: 'failed', dueInMs: backoffMs(attempt, limits.backoff, random) }
}
