/**
 * Lock expiry: lets the locks in a run's Redis expire when only time could help the run (../resources/redis-locks.ts).
 *
 * @module
 */

import { pause } from '../../../src/shared/waiting.ts'
import type { Run } from './run.ts'

const WATCH_MS = 50
/** Once for each fault that a run can have. */
const EXPIRIES_MAX = 2

/** Returns whether there was a lock. */
export async function expireLocks(run: Run): Promise<boolean> {
  const leftMs = await run.sandbox.redis.expireLocks()
  if (leftMs !== undefined) run.note(0, `${Math.ceil(leftMs / 1_000)} s pass, and the lock in Redis expires`)
  return leftMs !== undefined
}

/** Waits for `work`. A sender would retry until a lock has expired, so that happens before the run is given up. */
export async function withLocksExpiring<T>(run: Run, work: Promise<T>): Promise<T> {
  const over = new AbortController()
  const watch = async (): Promise<void> => {
    for (let expiries = 0; expiries < EXPIRIES_MAX && !over.signal.aborted; await pause(WATCH_MS, over.signal)) {
      if (!run.stall.isNearlyStalled || !(await run.stall.withClockStopped(expireLocks(run)))) continue
      run.stall.progress()
      expiries += 1
    }
  }
  const watching = watch()
  watching.catch(() => {})
  try {
    return await work
  } finally {
    over.abort()
    await watching
  }
}
