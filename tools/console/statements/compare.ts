/**
 * Compares an uploaded statement, and gives each difference the act that mends it.
 *
 * @module
 */

import type { Difference, DifferenceKind } from '../../../src/admin/comparison/options-and-report-types.ts'
import { partsToAccountFor } from '../../../src/admin/comparison/row-parts.ts'
import { command } from '../../../src/admin/next-step.ts'
import { shellWord } from '../../../src/shared/shell-word.ts'
import { CSV_HEADER, csvLine, keepFirst } from '../../statement/differences.ts'
import { StatementError } from '../../statement/options.ts'
import { openStatement } from '../../statement/read.ts'
import { Refusal, type Upload } from '../handler-types.ts'
import type { Compared, Comparing } from '../protocol.ts'
import { forPage, inPageWords } from './error-texts.ts'
import { checkedComparing } from './validate-input.ts'

const SHOWN_MAX = 100
/** About 25,000 differences. */
const CSV_CHARS_MAX = 10_000_000
/** Customers who have paid too much come first. */
const KINDS = ['twice', 'failed-but-charged', 'amount', 'in-doubt', 'missing', 'unknown'] as const

export const compare: Upload<'compare'> = async ({ admin, signal }, given, bytes) => {
  const comparing = checkedComparing(given)
  const { options, fileName: _, ...settings } = comparing
  if ((await admin.effectNames()) === undefined) {
    throw new Refusal('absent', 'This store cannot list the calls of an effect. PostgreSQL and MongoDB can.')
  }
  const shown = new Map<DifferenceKind, Difference[]>(KINDS.map((kind) => [kind, []]))
  let [csv, csvRows] = [CSV_HEADER, 0]
  const onDifference = (difference: Difference) => {
    keepFirst(shown, difference, SHOWN_MAX)
    if (csv.length >= CSV_CHARS_MAX) return
    csv += csvLine(difference)
    csvRows++
  }
  try {
    const statement = await openStatement(bytes, { ...options, sign: settings.sign })
    const report = await admin.compare(statement.rows, { ...settings, onDifference, signal })
    const differences = [...shown.values()].flat().map((one) => withAct(one, settings.resultField))
    const reading = forPage(statement.reading())
    return {
      ...report,
      // The page proposes the times of the first and the last row as the period, and their calls may lie just beyond.
      calls: report.calls + report.outsideCalls,
      notes: report.notes.map(inPageWords),
      differences,
      reading,
      csv,
      csvRows,
      command: commandOf(comparing),
    }
  } catch (error) {
    if (!(error instanceof StatementError)) throw error
    throw new StatementError(inPageWords(error.message), { option: error.place.option })
  }
}

/** It never sets `againstEvidence`: the person decides that after the dry run. */
function withAct(difference: Difference, resultField = 'id'): Compared['differences'][number] {
  const { call, row, proof } = difference
  if (call === null) return difference
  const { id, effect, rows } = call
  if (proof === undefined)
    return { ...difference, act: { act: 'accountForRows', id, effect, rows, row: partsToAccountFor(row ?? {}) } }
  const found = row?.id && resultField.split('.').reduceRight<unknown>((inner, name) => ({ [name]: inner }), row.id)
  return {
    ...difference,
    act: { act: 'resolve', id, effect, proof, result: found ? JSON.stringify(found) : undefined },
  }
}

function commandOf({ fileName, effect, fromMs, toMs, resultField, sign, edgeMs, options }: Comparing): string {
  const { column = {}, where = [], minorUnits, acceptFailed, sign: _, ...others } = options
  const [from, to] = [new Date(fromMs).toJSON(), new Date(toMs).toJSON()]
  const flags = [
    ...Object.entries({ effect, from, to, resultField, sign, edgeMs, ...others }),
    ...Object.entries(column).map((pair) => ['column', pair.join('=')] as const),
    // The command splits at the first =, and the reader ignores signs in names.
    ...where.map(([name, value]) => ['where', `${name.replaceAll('=', ' ')}=${value}`] as const),
  ].flatMap(([name, value]) =>
    value === undefined ? [] : [`--${name.replace(/[A-Z]/g, '-$&').toLowerCase()}`, `${value}`],
  )
  const switches = [...(minorUnits ? ['--minor-units'] : []), ...(acceptFailed ? ['--accept-failed'] : [])]
  const words = ['compare', fileName.replace(/^-/, './-'), ...flags, ...switches]
  return command(words.map(shellWord).join(' '))
}
