/**
 * The output of `show` for a search.
 *
 * @module
 */

import type { OrderMoney } from '../../../src/admin/order-money.ts'
import type { Hit, HitCall, Hits } from '../../../src/admin/search/query.ts'
import { toldOrders } from '../../../src/admin/search/told-orders.ts'
import { command, flattened, type NextStep, paragraphs, tableText } from '../table.ts'

const instant = (ms: number | undefined) => (ms === undefined ? undefined : new Date(ms).toISOString())

const CALL_COLUMNS = ['CALL', 'REFERENCE', 'AMOUNT', 'NOTE']

export function hitsText({ hits, money, summary, unsearched, after }: Hits, withMoney = true): string {
  const more: NextStep[] = after === undefined ? [] : [[`There are more. For the next page, add --after ${after}`]]
  const table = tableText({
    title: summary,
    columns: ['TYPE', 'ID', 'AT', 'STATE', 'NAME', 'SCOPE', ...CALL_COLUMNS],
    rows: hits.flatMap(({ type, id, atMs, state, name, scope, calls }) =>
      (calls ?? [undefined]).map((call) => [
        type,
        id,
        instant(call?.atMs ?? atMs),
        state,
        name,
        scope,
        ...cellsOf(call),
      ]),
    ),
    next: [['To see one of them', command('show ID')], ...more],
  })
  return paragraphs([moneyText(withMoney ? toldOrders({ hits, money }) : []), table || summary, unsearched.join('\n')])
}

export function moneyText(money: readonly OrderMoney[] = []): string {
  return money
    .map(
      ({ tenant, summary }) =>
        `Money      ${flattened(money.length > 1 && tenant ? `${tenant}: ${summary}` : summary)}`,
    )
    .join('\n')
}

export function callsText(calls: readonly HitCall[]): string {
  const rows = calls.map((call) => [instant(call.atMs), ...cellsOf(call)])
  return tableText({ title: 'Facts', columns: ['AT', ...CALL_COLUMNS], rows })
}

function cellsOf(call: HitCall | undefined): (string | undefined)[] {
  if (call === undefined) return CALL_COLUMNS.map(() => undefined)
  const { effect, state, reference, amount, currency, result, isRepeated } = call
  const note = isRepeated ? 'more than once' : result === 'applied' && state !== 'done' ? 'took effect' : undefined
  return [`${effect} ${state}`, reference, amount && `${amount} ${currency}`, note]
}

export function messageText({ id, name, state }: Hit): string {
  return Object.entries({ Message: id, Name: name || '-', State: state })
    .map(([fact, value]) => `${fact.padEnd(9)}  ${flattened(value)}`)
    .join('\n')
}
