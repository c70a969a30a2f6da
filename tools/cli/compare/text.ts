/**
 * The output of `compare`: how the file was read, and each difference with the command that mends it.
 *
 * @module
 */

import type { CompareReport, Difference } from '../../../src/domain/admin/comparison/report.ts'
import { oneLine } from '../../drill/printable.ts'
import { quoted } from '../../statement/options.ts'
import type { Reading } from '../../statement/read.ts'
import { flattened, paragraphs } from '../table.ts'

const CELL_CHARS_MAX = 80

export function readingText({ format, report, columns, skipped, notes }: Reading): string {
  const chosen = Object.entries(columns).map(([role, name]) => `${role} ${quoted(name)}`)
  const left = Object.entries(skipped).map(([reason, count]) => `${reason}: ${count}`)
  const lines = [`Read ${report ?? format}. Columns: ${chosen.join(', ')}.`]
  if (left.length > 0) lines.push(`Skipped rows: ${left.join(', ')}.`)
  return [...lines, ...notes].map(flattened).join('\n')
}

export function reportText(
  { calls, rows, matched, total, counts, notes }: CompareReport,
  shown: readonly Difference[],
): string {
  const kinds = Object.entries(counts).flatMap(([kind, count]) => (count === 0 ? [] : `${count} ${kind}`))
  const summary = `Calls: ${calls}. Rows: ${rows}. Matched: ${matched}. Differences: ${kinds.join(', ') || 'none'}.`
  const more = total > shown.length ? [`Not shown: ${total - shown.length}. --csv FILE writes all differences.`] : []
  return paragraphs([...shown.map(differenceText), [summary, ...more, ...notes].join('\n')])
}

function differenceText({ kind, call, row, sentence, command }: Difference): string {
  const cells = [row?.id ?? row?.providerKey, row?.reference, row?.amount, row?.currency]
  const sides = [
    call && `operation ${call.id}, called ${new Date(call.atMs).toJSON()}`,
    row && `line ${row.line}: ${cells.flatMap((cell) => (cell ? oneLine(cell, CELL_CHARS_MAX) : [])).join(' ')}`,
  ]
  return [`${kind}: ${sides.filter(Boolean).join('; ')}`, flattened(sentence), command].join('\n  ')
}
