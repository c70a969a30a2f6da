/**
 * Retry policy: how long a request is sent again before the probe gives up.
 *
 * From outside, a lease that has yet to expire looks like a key that is blocked for ever. The limits are therefore just
 * above the usual leases of 10 and 30 seconds, and short only where the effect already exists.
 *
 * @module
 */

import type { Attempt } from './send.ts'

export const WAIT_LIMIT_MS = 11_000
const PROMISED_MS = 32_000
const BRIEF_MS = 1_000
const RESTART_MS = 4_000
const BUSY = [202, 408, 409, 423, 425, 429, 503]
const IN_PROGRESS = /progress|processing|being processed|outstanding|pending|flight|running|locked/i

export interface Situation {
  readonly hasEffect: boolean
  /** An ordinary repeat gets a success from this service, so 409 is not its usual word for a duplicate. */
  readonly replays: boolean
  /** An earlier test has already waited until its time limit. */
  readonly wasStuck: boolean
  /** The user's `--wait`. */
  readonly waitMs: number | undefined
}

export function waitLimitMs(last: Attempt, situation: Situation): number {
  const { hasEffect, replays, wasStuck, waitMs } = situation
  if (last.status === 'refused') return waitMs ?? RESTART_MS
  if (isDuplicateNotice(last, situation)) return 0
  if (hasEffect && wasStuck) return BRIEF_MS
  if (last.retryAfterMs !== undefined) return asksTooMuch(last, waitMs) ? RESTART_MS : (waitMs ?? PROMISED_MS)
  if (hasEffect && last.status === 500 && !replays) return BRIEF_MS
  return waitMs ?? WAIT_LIMIT_MS
}

/** A final 409 for "this exists already". If plain repeats succeed, a 409 means a blocked key, whatever its text says. */
export function isDuplicateNotice({ status, retryAfterMs }: Attempt, { hasEffect, replays }: Situation): boolean {
  return status === 409 && hasEffect && retryAfterMs === undefined && !replays
}

/** An answer that a service may give while it waits for an unfinished request. */
export function isBusy({ status, retryAfterMs, text }: Attempt): boolean {
  return retryAfterMs !== undefined || BUSY.includes(Number(status)) || IN_PROGRESS.test(text)
}

/** The service names a time after the probe's limit, so giving up proves nothing. */
export function asksTooMuch({ retryAfterMs = 0 }: Attempt, waitMs: number | undefined): boolean {
  return retryAfterMs > (waitMs ?? PROMISED_MS)
}
