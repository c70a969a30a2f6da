/**
 * Backoff between attempts: a random time that grows with each attempt, but never less than the server asked for.
 *
 * @module
 */

export interface BackoffOptions {
  /** Longest first pause, milliseconds. It doubles with every attempt. Default 250. */
  readonly baseMs?: number | undefined
  /** Longest pause, unless the server asks for a longer one, milliseconds. Default 20_000. */
  readonly capMs?: number | undefined
}

const BASE_MS = 250
const CAP_MS = 20_000
/** Clients that got the same Retry-After must not all retry at the same moment. */
const SPREAD = 0.2

/**
 * Milliseconds to wait.
 *
 * @param retries - How many retries there were before this one.
 * @param waitMsMin - The wait that the server asked for, or null.
 * @param random - From 0 up to, not including, 1.
 */
export function backoffMs(
  retries: number,
  waitMsMin: number | null,
  random: () => number,
  options: BackoffOptions = {},
): number {
  const jitter = random() * Math.min(options.capMs ?? CAP_MS, (options.baseMs ?? BASE_MS) * 2 ** retries)
  if (waitMsMin === null) return Math.ceil(jitter)
  const least = Math.max(jitter, waitMsMin)
  return Math.ceil(least + random() * SPREAD * least)
}
