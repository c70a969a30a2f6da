/**
 * Operations by order: operations by what their calls have stored, and those calls as a hit shows them.
 *
 * @module
 */

import type { CallRow } from '../../contracts/store/admin/call-finder.ts'
import type { OperationRow } from '../../contracts/store/admin/finder.ts'
import type { StoredFacts } from '../../domain/payment/facts.ts'
import { decimalOf } from '../minor-unit-conversion.ts'
import type { CallSearch } from './calls.ts'
import { HITS_DEFAULT, type Hit, type HitCall, type Question } from './query.ts'

type Call = CallRow & StoredFacts

/** Operations that are read for a customer's list without its index. */
export const RECENT_ROWS = 10_000
const CALLS_MAX = 5_000

export async function ofOrder(search: CallSearch, text: string): Promise<readonly OperationRow[]> {
  const calls = [
    ...(await search.matching('facts', [text], HITS_DEFAULT)),
    ...(await search.matching('result', [text], HITS_DEFAULT)),
  ]
  await search.noteGaps('facts', 'result')
  return await operationsOf(search, calls)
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

export async function withCalls(search: CallSearch, hits: readonly Hit[]): Promise<Hit[]> {
  const calls = (
    await search.withFacts(
      hits.map(({ id }) => id),
      CALLS_MAX,
    )
  ).map(toCall)
  const repeated = await repeatedAmong(search, calls.filter(isPayment))
  calls.sort((one, other) => one.atMs - other.atMs)
  return hits.map((hit) => {
    const own = calls.filter(({ operation }) => operation === hit.id)
    return own.length === 0 ? hit : { ...hit, calls: own.map((call) => shown(call, repeated.has(call))) }
  })
}

/** The other payment may be on another page, so the index is asked. Two tenants may use the same order numbers. */
async function repeatedAmong(search: CallSearch, payments: readonly Call[]): Promise<Set<Call>> {
  const found = await search.matching(
    'facts',
    payments.flatMap(({ reference }) => reference ?? []),
    CALLS_MAX,
  )
  const all = [...payments, ...found.map(toCall).filter(isPayment)]
  const tenants = new Map(
    (await operationsOf(search, all)).map(({ id, scope }) => [id, (JSON.parse(scope) as string[])[0]]),
  )
  const orderOf = ({ operation, effect, reference }: Call) =>
    JSON.stringify([tenants.get(operation), effect, reference])
  const payers = new Map(all.map((call) => [orderOf(call), new Set<string>()]))
  for (const call of all) payers.get(orderOf(call))?.add(call.operation)
  return new Set(payments.filter((call) => payers.get(orderOf(call))?.size !== 1))
}

async function operationsOf({ finder }: CallSearch, calls: readonly CallRow[]): Promise<readonly OperationRow[]> {
  return calls.length === 0 ? [] : await finder.operations([...new Set(calls.map(({ operation }) => operation))])
}

function toCall(row: CallRow): Call {
  return { ...(JSON.parse(row.text) as StoredFacts), ...row }
}

function isPayment({ state, amount, reference }: Call): boolean {
  return state === 'done' && amount !== undefined && Boolean(reference)
}

function shown({ effect, state, atMs, reference, amount, currency }: Call, isRepeated: boolean): HitCall {
  const decimal = amount === undefined ? undefined : decimalOf(amount, currency ?? '')
  return { effect, state, atMs, reference, amount: decimal, currency, isRepeated }
}
