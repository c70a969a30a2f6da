/**
 * Pool holders: names the handlers that occupy a pool. A transaction that waits for the server does not count, because then the
 * database is the cause.
 *
 * @module
 */

import type { ClientCheckout } from './client-checkout.ts'
import { clientListOf } from './wire/pool-clients.ts'

const FREE_HOLDERS =
  'Look for a call that hangs in these handlers, keep their concurrency below transactionsMax, or raise `max` of the pool.'

/** By client, for all stores of a pool. */
export const latestCheckouts: WeakMap<object, ClientCheckout> = new WeakMap()

/** undefined unless handlers hold more than half of `total` connections. */
export function holdersOf(pool: object, total: number): string | undefined {
  const names = clientListOf(pool).flatMap((client) => {
    const { holder, wire } = latestCheckouts.get(client) ?? {}
    if (holder === undefined || wire?.isIdle !== true) return []
    return typeof holder === 'string' ? holder : `consumer "${holder.consumer}"`
  })
  if (2 * names.length <= total) return undefined
  const counts = [...new Set(names)].map((name) => `${names.filter((one) => one === name).length} by ${name}`)
  return `Connections are held by handlers that do not wait for the database: ${counts.join(', ')}. ${FREE_HOLDERS}`
}
