/**
 * Process pauses: to the clocks, SIGSTOP in running code looks like a blocked event loop. But it does not recur at the retry, and a
 * raised limit would only delay the end of the next dead process.
 *
 * @module
 */

import { performance } from 'node:perf_hooks'
import { nextTurn } from '../shared/fake-timer-safe-waits.ts'
import { processWide } from '../shared/process-wide.ts'

/** The listener neither keeps the process alive nor changes the effect of the signal. */
export function watchPauses(): { readonly continuedMs: number } {
  return processWide('pauses', () => {
    const last = { continuedMs: 0 }
    process.on('SIGCONT', () => {
      last.continuedMs = performance.now()
    })
    return last
  })
}

export async function wasPausedSince(sinceMs: number): Promise<boolean> {
  // Node.js delivers a signal while it polls, which it does between these two turns at the latest.
  await nextTurn()
  await nextTurn()
  return watchPauses().continuedMs > sinceMs
}
