/**
 * Uptime: keeps the drill's restarts of a server apart from its counts.
 *
 * A fault can strike a background poller at any moment, also while effects are being counted. A count cannot simply be
 * repeated after a restart: it may use a connection of its own, whose unhandled `error` event would end the drill, and
 * messages that it has taken from a queue are gone.
 *
 * @module
 */

import { bounded } from '../../../src/shared/waiting.ts'

/** A count may wait for a table that the handler has locked, while the fault holds the handler. */
const WAIT_MS = 10_000

type Work<T> = () => Promise<T>

export interface Uptime {
  /** Runs `work` after the restart that is under way, if any. The next restart waits for it. */
  whileUp<T>(work: Work<T>): Promise<T>
  /** Runs `restart` after all work that has begun, within a bound. */
  down(restart: Work<void>): Promise<void>
}

export function createUptime(): Uptime {
  const working = new Set<Promise<unknown>>()
  let up: Promise<unknown> = Promise.resolve()
  return {
    async whileUp(work) {
      const done = up.then(work)
      working.add(done)
      try {
        return await done
      } finally {
        working.delete(done)
      }
    },
    down(restart) {
      const done = Promise.all([up, bounded(Promise.allSettled(working), WAIT_MS)]).then(restart)
      // A failed restart is reported by its fault.
      up = done.catch(() => {})
      return done
    },
  }
}
