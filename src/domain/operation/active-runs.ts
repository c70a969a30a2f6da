/**
 * Active runs: the calls of `once.run` that are under way, and whether another handler may begin.
 *
 * A run counts from its call on: while it claims, it has no lease by which it could be found, and its handler must
 * not begin after `stop()`.
 *
 * @module
 */

import { OnceError } from '../../shared/errors.ts'

export class ActiveRuns {
  #size = 0
  #stopping = false

  /** How many are under way. */
  get size(): number {
    return this.#size
  }

  /** Whether the process is stopping. An operation that is claimed now is released again. */
  get isStopping(): boolean {
    return this.#stopping
  }

  /** From now on no handler begins. */
  stop(): void {
    this.#stopping = true
  }

  /** @throws {OnceError} LEASE_LOST if the process is stopping. */
  enter(): void {
    if (this.#stopping) throw new OnceError('LEASE_LOST', 'once.stop() has stopped this process')
    this.#size += 1
  }

  leave(): void {
    this.#size -= 1
  }
}
