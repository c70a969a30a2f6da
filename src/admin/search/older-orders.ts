/**
 * Older orders: the double charges among the operations of a customer that the first page leaves out.
 *
 * @module
 */

import type { OperationRow } from '../../contracts/store/admin/finder.ts'
import type { OrderMoney } from '../order-money.ts'
import type { Hit } from './query.ts'

/** A tenant may have millions, and the console waits eight seconds for its answer. */
export const OLDER_MAX = 1_000
const CHECK_MS = 3_000
const BATCH = 100

/** @param older - Newest first, and more than `OLDER_MAX` if there are more. */
export async function repeatedAmong(
  older: readonly OperationRow[],
  withMoney: (rows: readonly OperationRow[]) => Promise<readonly Hit[]>,
  unsearched: Set<string>,
): Promise<OrderMoney[]> {
  const deadline = performance.now() + CHECK_MS
  const orders = new Map<string, OrderMoney>()
  let checked = 0
  while (checked < Math.min(older.length, OLDER_MAX) && performance.now() < deadline) {
    const hits = await withMoney(older.slice(checked, (checked += BATCH)))
    for (const order of hits.flatMap(({ money = [] }) => money))
      if (order.isRepeated) orders.set(order.operations.toSorted().join(), order)
  }
  if (checked < older.length)
    unsearched.add(
      `Money was checked for this page and the ${checked} operations before it. Open older pages for the rest.`,
    )
  return [...orders.values()]
}
