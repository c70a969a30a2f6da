/**
 * Reserved connections: those of a pool that listen or renew leases. Each takes the place of a transaction, so that one connection stays
 * spare for a query that a transaction waits for.
 *
 * @module
 */

import { poolMax } from '../options.ts'

/** The `Connections` of a store. */
interface Limited {
  readonly transactions: number
  readonly isOverLimit: boolean
  readonly hasWaitingRequest: boolean
  admit(): void
}

/** With fewer, one slow handler would stop all others. So a pool of three or four may have no spare connection (`blocks`). */
export const TRANSACTIONS_MIN = 2

export class ReservedConnections {
  /** Only while they hold a connection, because an application may create a store for each request. */
  readonly busy: Set<Limited> = new Set()
  readonly #holders: Set<object> = new Set()

  get hasWaitingRequest(): boolean {
    return [...this.busy].some(({ hasWaitingRequest }) => hasWaitingRequest)
  }

  /** Whether a query waits that only a holder's connection can serve. All transactions may be waiting for that query. */
  blocks(pool: object): boolean {
    const taken = [...this.busy].reduce((sum, { transactions }) => sum + transactions, this.#holders.size)
    return taken >= poolMax(pool) && Reflect.get(pool, 'waitingCount') > 0
  }

  /** The part of the default `transactionsMax` that is left. */
  leave(transactionsMax: number): number {
    return Math.max(transactionsMax - this.#holders.size, Math.min(transactionsMax, TRANSACTIONS_MIN))
  }

  /** Lowers the limit. Returns false while more transactions run than it allows: the holder would then hold the spare connection. */
  reserve(holder: object): boolean {
    this.#holders.add(holder)
    return ![...this.busy].some(({ isOverLimit }) => isOverLimit)
  }

  free(holder: object): void {
    if (this.#holders.delete(holder)) for (const limited of this.busy) limited.admit()
  }
}

const byPool = /* @__PURE__ */ new WeakMap<object, ReservedConnections>()

export function reservedOf(pool: object): ReservedConnections {
  const reserved = byPool.get(pool) ?? new ReservedConnections()
  byPool.set(pool, reserved)
  return reserved
}
