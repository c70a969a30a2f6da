/**
 * Operations by order: operations by what their calls have stored.
 *
 * @module
 */

import type { CallRow } from '../../contracts/store/admin/call-finder.ts'
import type { OperationRow } from '../../contracts/store/admin/finder.ts'
import type { CallSearch } from './calls.ts'
import { HITS_DEFAULT, type Question } from './query.ts'

/** Operations that are read for a customer's list without its index. */
export const RECENT_ROWS = 10_000
const OF_ALL_TENANTS = 5_000

/** @param tenant - The first parts of the scope, in any letter case. */
export async function ofOrder(
  search: CallSearch,
  text: string,
  tenant: readonly string[] = [],
): Promise<readonly OperationRow[]> {
  // Other tenants may have the same reference many times.
  const limit = tenant.length === 0 ? HITS_DEFAULT : OF_ALL_TENANTS
  const calls = [
    ...(await search.matching('facts', spellingsOf(text), limit)),
    ...(await search.matching('result', [text], limit)),
  ]
  await search.noteGaps('facts', 'result')
  const start = JSON.stringify(tenant).slice(0, -1).toLowerCase()
  return (await operationsOf(search, calls)).filter(({ scope }) => scope.toLowerCase().startsWith(start))
}

/** In any order. */
export async function recentOrders(
  { finder }: CallSearch,
  { tenant, period, after }: Extract<Question, { by: 'customer' }>,
): Promise<readonly OperationRow[]> {
  const rows = await finder.operations(await finder.recentCallers(JSON.stringify(tenant).slice(0, -1), RECENT_ROWS))
  const end = after ?? { atMicros: period.toMs * 1_000, id: '' }
  return rows.filter(
    ({ id, atMicros = 0 }) =>
      atMicros >= period.fromMs * 1_000 && (atMicros === end.atMicros ? id < end.id : atMicros < end.atMicros),
  )
}

async function operationsOf({ finder }: CallSearch, calls: readonly CallRow[]): Promise<readonly OperationRow[]> {
  return calls.length === 0 ? [] : await finder.operations([...new Set(calls.map(({ operation }) => operation))])
}

/** A store has only hashes, so the usual letter cases are tried: as typed, lower, upper, and with a capital. */
export function spellingsOf(text: string): string[] {
  const lower = text.toLowerCase()
  return [...new Set([text, lower, text.toUpperCase(), lower.replace(/^./u, (first) => first.toUpperCase())])]
}
