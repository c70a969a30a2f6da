/**
 * The connections of a store. An application may make a store for each tenant or request, so those with the default limit count
 * together. Otherwise one would take the connection that another leaves spare.
 *
 * @module
 */

import { Connections } from './connection-limiter.ts'
import type { PgClient, PgPool } from './driver-types.ts'
import { reservedOf, TRANSACTIONS_MIN } from './reserved-connections.ts'

const WAITERS_MAX = 10_000

/** For each pool, by their limits. */
const shared = /* @__PURE__ */ new WeakMap<PgPool, Map<string, Connections<PgClient>>>()

export function connectionsOf<C extends PgClient>(
  pool: PgPool,
  { transactionsMax: limit, acquireTimeoutMs }: { readonly transactionsMax: number; readonly acquireTimeoutMs: number },
  isDefault: boolean,
): Connections<C> {
  const limits = {
    limit,
    acquireTimeoutMs,
    waitersMax: WAITERS_MAX,
    reserved: isDefault ? reservedOf(pool) : undefined,
  }
  if (!isDefault || limit < TRANSACTIONS_MIN) return new Connections(pool, limits)
  const known = shared.get(pool) ?? new Map<string, Connections<PgClient>>()
  const name = `${limit} ${acquireTimeoutMs}`
  const connections = known.get(name) ?? new Connections(pool, limits)
  shared.set(pool, known.set(name, connections))
  return connections as Connections<C>
}
