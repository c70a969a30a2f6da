/**
 * Tenant limit: how much of this process one tenant may use at once, so that a flood of its requests leaves the others alone.
 *
 * Counted in memory, over all routes of one `once`, because asking the store would use the connections that this protects.
 * Repeats of an operation that this process works on are not counted; they hold no connection, and have a bound of their
 * own.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import { OnceError } from '../../shared/errors.ts'
import { processWide } from '../../shared/process-wide.ts'

export class TenantLimit {
  /** Only tenants with requests in progress. */
  readonly #inProgress: Map<string, number> = new Map()
  readonly #inFlight: Engine<unknown>['inFlight']

  constructor(inFlight: Engine<unknown>['inFlight']) {
    this.#inFlight = inFlight
  }

  /**
   * Counts `run` among the tenant's requests until it has ended.
   *
   * @param id - Of the operation, if the request has one.
   * @throws {OnceError} TOO_BUSY
   */
  async within<T>(
    parts: readonly string[],
    inProgressMax: number,
    id: string | undefined,
    run: () => Promise<T>,
  ): Promise<T> {
    if (id !== undefined && this.#inFlight.get(id) !== undefined) return await run()
    const tenant = parts.length === 1 ? (parts[0] ?? '') : JSON.stringify(parts)
    const count = this.#inProgress.get(tenant) ?? 0
    if (count >= inProgressMax) {
      throw new OnceError('TOO_BUSY', `${count} operations of this tenant are already in progress (inProgressMax)`)
    }
    this.#inProgress.set(tenant, count + 1)
    try {
      return await run()
    } finally {
      const left = (this.#inProgress.get(tenant) ?? 0) - 1
      if (left > 0) this.#inProgress.set(tenant, left)
      else this.#inProgress.delete(tenant)
    }
  }
}

const shares = /* @__PURE__ */ processWide('shares', () => new WeakMap<object, TenantLimit>())

/** The shares of one `once` in this process. */
export function tenantLimitOf<Tx>(engine: Engine<Tx>): TenantLimit {
  let known = shares.get(engine)
  if (known === undefined) {
    known = new TenantLimit(engine.inFlight)
    shares.set(engine, known)
  }
  return known
}
