/**
 * Waiting: every wait in the product has a bound, honours an AbortSignal, and retries are spread by jitter.
 *
 * @module
 */

import { after } from './fake-timer-safe-waits.ts'

/** Shape of an exponential backoff with full jitter. Milliseconds. */
export interface Backoff {
  readonly minMs: number
  readonly maxMs: number
}

/** Default backoff between attempts of one message or one connection. */
export const BACKOFF_DEFAULT: Backoff = { minMs: 1_000, maxMs: 300_000 }

/**
 * Full jitter: a random delay between `minMs` and the exponential ceiling of this attempt.
 *
 * @param attempt - 1 for the first retry.
 */
export function backoffMs(
  attempt: number,
  backoff: Backoff = BACKOFF_DEFAULT,
  random: () => number = Math.random,
): number {
  const ceiling = Math.min(backoff.maxMs, backoff.minMs * 2 ** Math.min(attempt, 30))
  return Math.round(backoff.minMs + random() * Math.max(0, ceiling - backoff.minMs))
}

/** Backoff after a failed poll. */
const LOOK_AGAIN: Backoff = { minMs: 100, maxMs: 10_000 }

/**
 * Milliseconds until a loop that looks every `everyMs` repeats a look that failed: soon at first, and never later than it
 * would have looked anyway.
 *
 * @param failures - Looks that failed in a row, 1 or more.
 */
export function lookAgainMs(failures: number, everyMs: number, random: () => number = Math.random): number {
  const { minMs, maxMs } = LOOK_AGAIN
  return backoffMs(failures, { minMs: Math.min(minMs, everyMs / 2), maxMs: Math.min(maxMs, everyMs) }, random)
}

/** Resolves after `ms`, or earlier when the signal aborts (then it resolves too: look at `signal.aborted`). */
export function pause(ms: number, signal?: AbortSignal): Promise<void> {
  if (signal?.aborted === true) return Promise.resolve()
  return new Promise((resolve) => {
    const done = () => {
      cancel()
      signal?.removeEventListener('abort', done)
      resolve()
    }
    const cancel = after(ms, done)
    signal?.addEventListener('abort', done, { once: true })
  })
}

/** Result of a bounded wait. */
export type Bounded<T> = { readonly kind: 'done'; readonly value: T } | { readonly kind: 'timeout' }

/** Waits for `promise` at most `ms`. A late rejection is swallowed, because the caller already got "timeout". */
export async function bounded<T>(promise: Promise<T>, ms: number): Promise<Bounded<T>> {
  let cancel: (() => void) | undefined
  const late = new Promise<{ kind: 'timeout' }>((resolve) => {
    cancel = after(ms, () => resolve({ kind: 'timeout' }))
  })
  try {
    return await Promise.race([promise.then((value) => ({ kind: 'done' as const, value })), late])
  } finally {
    cancel?.()
    promise.catch(() => {})
  }
}
