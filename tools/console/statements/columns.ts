/**
 * Shows how the start of a file would be read. A problem is part of the answer, because the person needs the header to settle it.
 *
 * @module
 */

import type { StatementRow } from '../../../src/admin/comparison/statement-row.ts'
import { DAY_MS } from '../../../src/shared/time-units.ts'
import { StatementError } from '../../statement/options.ts'
import { openTable, type Statement, statementOf } from '../../statement/read.ts'
import { clockOf, zoneOf } from '../../statement/zone.ts'
import type { Upload } from '../handler-types.ts'
import type { Failure } from '../protocol.ts'
import { forPage, inPageWords } from './error-texts.ts'
import { checkedStart } from './validate-input.ts'

const ROWS_SHOWN = 5

export const columns: Upload<'columns'> = async ({ admin }, given, bytes) => {
  const { options, isCut } = checkedStart(given)
  const rows: StatementRow[] = []
  let [header, firstAtMs, lastAtMs] = [[] as readonly string[], Infinity, -Infinity]
  let statement: Statement | undefined
  let problem: Failure | undefined
  try {
    const table = await openTable(bytes, options, isCut)
    header = table.header
    statement = statementOf(table, options, isCut)
    for await (const row of statement.rows) {
      if (rows.length < ROWS_SHOWN) rows.push(row)
      firstAtMs = Math.min(firstAtMs, row.atMs ?? Infinity)
      lastAtMs = Math.max(lastAtMs, (row.atMs ?? -Infinity) + (row.isDay === true ? DAY_MS - 1 : 0))
    }
  } catch (error) {
    if (!(error instanceof StatementError)) throw error
    problem = { kind: 'invalid', message: inPageWords(error.message), option: error.place.option }
  }
  const zone = zoneOf(options.zone ?? '')
  const period =
    problem === undefined && firstAtMs <= lastAtMs
      ? { firstAtMs, lastAtMs, clocksMs: zone && [clockOf(zone, firstAtMs), clockOf(zone, lastAtMs)] }
      : null
  // They are only suggestions, and the comparison reports a database that does not answer.
  const effects = (await admin.effectNames().catch(() => undefined)) ?? []
  return { header, reading: statement ? forPage(statement.reading()) : null, rows, period, problem, effects }
}
