/**
 * The output of `show` for a search.
 *
 * @module
 */

import type { Hit, HitCall, Hits } from '../../../src/admin/search/query.ts'
import { command, flattened, type NextStep, paragraphs, tableText } from '../table.ts'

const instant = (ms: number | undefined) => (ms === undefined ? undefined : new Date(ms).toISOString())

const CALL_COLUMNS = ['CALL', 'REFERENCE', 'AMOUNT', 'NOTE']

export function hitsText({ hits, summary, unsearched, after }: Hits): string {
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
  return paragraphs([table || summary, unsearched.join('\n')])
}

export function callsText(calls: readonly HitCall[]): string {
  const rows = calls.map((call) => [instant(call.atMs), ...cellsOf(call)])
  return tableText({ title: 'Facts', columns: ['AT', ...CALL_COLUMNS], rows })
}

function cellsOf(call: HitCall | undefined): (string | undefined)[] {
  if (call === undefined) return CALL_COLUMNS.map(() => undefined)
  const { effect, state, reference, amount, currency, isRepeated } = call
  return [`${effect} ${state}`, reference, amount && `${amount} ${currency}`, isRepeated ? 'more than once' : undefined]
}

export function messageText({ id, name, state }: Hit): string {
  return Object.entries({ Message: id, Name: name || '-', State: state })
    .map(([fact, value]) => `${fact.padEnd(9)}  ${flattened(value)}`)
    .join('\n')
}
