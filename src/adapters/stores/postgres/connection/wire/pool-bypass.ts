/**
 * Pool bypass: whether a client may go from one of our callers to the next without a visit to its pool.
 *
 * That is so only if the visit would change nothing. An application may prepare each client for its request in a wrapper
 * of `connect` or in a listener, for example for row-level security.
 *
 * @module
 */

import { util } from '../../../../../shared/node-util.ts'

/** The members of pg-pool that this file uses. */
interface DriverPool {
  readonly connect: unknown
  readonly waitingCount: number
  readonly ending: boolean
  readonly options: { readonly maxUses: number }
  listenerCount(event: string): number
}

const pools = new WeakMap<object, { pool: DriverPool; connect: unknown; inherited: unknown }>()

/**
 * Notes a pool whose `connect` has no wrapper but ours.
 *
 * @param view - The same pool as a store holds it.
 */
export function noteUnmodifiedPool(view: object, pool: { readonly connect: unknown }): void {
  // A proxy may choose another pool for each request, such as that of a tenant's own database.
  if (util.types.isProxy(pool)) return
  const inherited = inheritedConnect(pool)
  // Only the text of the method shows that it is pg-pool's own, and not that of a subclass or of a patched class.
  if (String(inherited).includes('this._pendingQueue.push')) {
    pools.set(view, { pool: pool as DriverPool, connect: pool.connect, inherited })
  }
}

export function maySkipPool(view: object): boolean {
  const noted = pools.get(view)
  if (noted === undefined) return false
  const { pool, connect, inherited } = noted
  if (pool.connect !== connect || inheritedConnect(pool) !== inherited) return false
  if (pool.listenerCount('acquire') + pool.listenerCount('release') > 0) return false
  if (Number.isFinite(pool.options.maxUses)) return false
  return pool.waitingCount === 0 && !pool.ending
}

function inheritedConnect(pool: object): unknown {
  return (Object.getPrototypeOf(pool) as Partial<DriverPool> | null)?.connect
}

/** For error messages. Both counts are 0 for a pool that does not have these private members. */
export function clientsOf(pool: object): { readonly connecting: number; readonly connected: number } {
  const clients = clientListOf(pool)
  const connected = clients.filter((client) => client['_connected'] === true).length
  return { connecting: clients.filter((client) => client['_connected'] === false).length, connected }
}

export function clientListOf(pool: object): readonly Readonly<Record<string, unknown>>[] {
  const found: unknown = Reflect.get(pool, '_clients')
  return Array.isArray(found) ? (found as readonly Readonly<Record<string, unknown>>[]) : []
}
