/**
 * Watch promises and queues: watches for one promise, for a loop and for a queue. A transaction needs none of them.
 *
 * @module
 */

import { TICK_MS, WARN_AFTER_MS, Watchdog } from './slow-work-watchdog.ts'

/** Waits for `step`, and calls `onSlow` once if it takes longer than `afterMs`. */
export async function watched<T>(step: Promise<T>, onSlow: () => void, afterMs: number = WARN_AFTER_MS): Promise<T> {
  const watch = new Watchdog(afterMs, onSlow)
  try {
    return await step
  } finally {
    watch.end()
  }
}

/** Calls `look` twice a second until `signal` aborts. */
export function keepLooking(signal: AbortSignal, look: () => void): void {
  const watch: Watchdog = new Watchdog(TICK_MS, () => {
    if (signal.aborted) return
    watch.restart()
    look()
  })
}

/** One watch for a whole queue: calls `onSlow` once for work that stays the `oldest` for `afterMs`. */
export function watchOldest<Work>(
  signal: AbortSignal,
  oldest: () => Work | undefined,
  onSlow: (work: Work, watch: Watchdog) => void,
  afterMs: number = WARN_AFTER_MS,
): void {
  let seen: Work | undefined
  const watch: Watchdog = new Watchdog(afterMs, () => {
    if (seen !== undefined && seen === oldest()) onSlow(seen, watch)
  })
  signal.addEventListener('abort', () => watch.end(), { once: true })
  keepLooking(signal, () => {
    const before = seen
    seen = oldest()
    if (seen !== before) watch.restart()
  })
}
