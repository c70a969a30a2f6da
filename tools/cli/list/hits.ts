/**
 * The output of `show` for a search.
 *
 * @module
 */

import type { Hit, Hits } from '../../../src/domain/admin/search/query.ts'
import { command, flattened, type NextStep, paragraphs, tableText } from '../table.ts'

const instant = (ms: number | undefined) => (ms === undefined ? undefined : new Date(ms).toISOString())

export function hitsText({ hits, summary, unsearched, after }: Hits): string {
  const more: NextStep[] = after === undefined ? [] : [[`There are more. For the next page, add --after ${after}`]]
  const table = tableText({
    title: summary,
    columns: ['TYPE', 'ID', 'AT', 'STATE', 'NAME', 'SCOPE'],
    rows: hits.map(({ type, id, atMs, state, name, scope }) => [type, id, instant(atMs), state, name, scope]),
    next: [['To see one of them', command('show ID')], ...more],
  })
  return paragraphs([table || summary, unsearched.join('\n')])
}

export function messageText({ id, name, state }: Hit): string {
  return Object.entries({ Message: id, Name: name || '-', State: state })
    .map(([fact, value]) => `${fact.padEnd(9)}  ${flattened(value)}`)
    .join('\n')
}
