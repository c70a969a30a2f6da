/**
 * Load shedding: the transactions of `once.run` and of routes with `mode: 'run'` that have no connection yet.
 *
 * Such a request has cost a claim by then, and perhaps a payment. So once steps time out, new requests are refused before their claim.
 *
 * @module
 */

import { isOnceError } from '../../../../shared/errors.ts'

/** Enough to keep all connections busy. */
const STEPS_PER_CONNECTION = 2
/** The overload is over after so long without a time-out or a refusal. */
const CALM_MS = 5_000

export class WaitingSteps {
  readonly #byScope = new Map<string, number>()
  #length = 0
  #calmAtMs = 0

  async during<C>(scope: string, acquiring: Promise<C>): Promise<C> {
    this.#count(scope, 1)
    try {
      return await acquiring
    } catch (error) {
      if (isOnceError(error, 'TOO_BUSY')) this.#calmAtMs = performance.now() + CALM_MS
      throw error
    } finally {
      this.#count(scope, -1)
    }
  }

  refuses(scope: string, connections: number): boolean {
    const lengthMax = STEPS_PER_CONNECTION * connections
    if (this.#length <= lengthMax || performance.now() >= this.#calmAtMs) return false
    // Scopes take turns, so the flood of a few does not delay another one (R61).
    if (this.#byScope.size <= lengthMax && !this.#byScope.has(scope)) return false
    this.#calmAtMs = performance.now() + CALM_MS
    return true
  }

  #count(scope: string, steps: 1 | -1): void {
    const count = (this.#byScope.get(scope) ?? 0) + steps
    this.#length += steps
    if (count === 0) this.#byScope.delete(scope)
    else this.#byScope.set(scope, count)
  }
}
