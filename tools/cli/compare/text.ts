/**
 * The output of `compare`: how the file was read, and each difference with the command that mends it.
 *
 * @module
 */

import type { ComparedCall, CompareReport, Difference } from '../../../src/admin/comparison/options-and-report-types.ts'
import { quoted } from '../../statement/options.ts'
import type { Reading } from '../../statement/read.ts'
import { oneLine } from '../../text/printable.ts'
import { flattened, paragraphs } from '../table.ts'

const CELL_CHARS_MAX = 80
const UNDECIDED_MAX = 20

export function readingText({ format, encoding, report, columns, skipped, notes }: Reading): string {
  const chosen = Object.entries(columns).map(([role, name]) => `${role} ${quoted(name)}`)
  const left = Object.entries(skipped).map(([reason, count]) => `${reason}: ${count}`)
  const lines = [`Read ${report ?? format} in ${encoding}. Columns: ${chosen.join(', ')}.`]
  if (left.length > 0) lines.push(`Skipped rows: ${left.join(', ')}.`)
  return [...lines, ...notes].map(flattened).join('\n')
}

export function reportText(
  { calls, rows, matched, total, counts, notes, undecided = [], isInconclusive, misread }: CompareReport,
  shown: readonly Difference[],
): string {
  const kinds = Object.entries(counts).flatMap(([kind, count]) => (count === 0 ? [] : `${count} ${kind}`))
  const none = isInconclusive || undecided.length > 0 ? 'not all could be checked' : 'none'
  const summary = `Calls in the period: ${calls}. Rows: ${rows}. Rows that match a call of any time: ${matched}. Differences: ${kinds.join(', ') || none}.`
  const more = total > shown.length ? [`Not shown: ${total - shown.length}. --csv FILE writes all differences.`] : []
  const open = [...new Set(undecided.map(({ sentence }) => sentence))].map((reason) => {
    const alike = undecided.filter(({ sentence }) => sentence === reason).slice(0, UNDECIDED_MAX)
    return [`not checked: ${reason}`, ...alike.map(({ call }) => callText(call))].join('\n  ')
  })
  return paragraphs([...differenceTexts(shown), ...open, [summary, ...more, ...notes].join('\n'), misread ?? ''])
}

/** Differences with the same advice get it once. */
function differenceTexts(shown: readonly Difference[]): string[] {
  const adviceOf = ({ sentence, command }: Difference) => `\n  ${flattened(sentence)}\n  ${command}`
  const alike = (advice: string) => shown.filter((one) => adviceOf(one) === advice)
  return [...new Set(shown.map(adviceOf))].map((advice) => alike(advice).map(differenceText).join('\n') + advice)
}

function differenceText({ kind, call, row }: Difference): string {
  const cells = [row?.id ?? row?.providerKey, row?.reference, row?.amount, row?.currency]
  const dated = row?.atMs === undefined ? '' : `row of ${new Date(row.atMs).toJSON()} in `
  const sides = [call && callText(call), row && `${dated}line ${row.line}: ${cellsText(cells)}`]
  return `${kind}: ${sides.filter(Boolean).join('; ')}`
}

function callText({ id, atMs, providerId, providerKey, reference, amount, currency }: ComparedCall): string {
  return `operation ${id}, called ${new Date(atMs).toJSON()}: ${cellsText([providerId ?? providerKey, reference, amount, currency])}`
}

function cellsText(cells: readonly (string | undefined)[]): string {
  return cells.flatMap((cell) => (cell ? oneLine(cell, CELL_CHARS_MAX) : [])).join(' ')
}
