/**
 * Reads a provider's statement as a person has downloaded it, from a file or an upload.
 *
 * The bytes are read once, in bounded memory. Reading can fail at any row, so a result counts only after the last one.
 *
 * @module
 */

import type { FileRows, Omissions, StoredIds } from '../../src/admin/comparison/file-reader-interface.ts'
import type { StatementRow } from '../../src/admin/comparison/statement-row.ts'
import type { Cells, Table } from './cells.ts'
import { chooseColumns, exportAgain, knownNames, requireIds } from './columns.ts'
import { type Encoding, encodingName, FALLBACK } from './encoding.ts'
import { failureCheck } from './failed-rows.ts'
import { withIdColumn } from './id-column.ts'
import { linesOf } from './lines.ts'
import { ROLES, type Role, type StatementOptions } from './options.ts'
import { Payments } from './payments.ts'
import { typeCheck } from './row-types.ts'
import { type LeftOut, paymentTest } from './skipping.ts'
import { tableOf } from './table.ts'
import { type Question, Values } from './values.ts'

export interface Statement {
  /** Can be read once. Throws `StatementError`. */
  readonly rows: FileRows
  /** How the file is read, with the counts so far. */
  reading(): Reading
}

export interface Reading {
  readonly format: string
  readonly encoding: string
  /** The provider's report, if its columns were recognised. */
  readonly report: string | undefined
  readonly columns: Readonly<Partial<Record<Role, string>>>
  readonly rows: number
  /** Numbers of rows that are not compared, by the reason. */
  readonly skipped: Readonly<Record<string, number>>
  /** Sentences about assumptions and missing columns. */
  readonly notes: readonly string[]
}

interface OpenTable extends Table {
  readonly encoding: Encoding
}

/** Rows that wait for a later one to settle an ambiguous amount or date. */
const HELD_ROWS_MAX = 50_000
const HELD_CHARS_MAX = 10_000_000
const LACKING = {
  amount: 'No column has amounts, so they are not compared. --column amount=NAME names one.',
  date: 'No column has dates. --column date=NAME names one.',
}
const ASSUMED = `The file is not Unicode, so ${FALLBACK} was assumed. If its letters are wrong, --encoding names another.`

/** Reads up to the header. The caller closes `bytes`. */
export async function openStatement(
  bytes: AsyncIterable<Uint8Array>,
  options: StatementOptions = {},
): Promise<Statement> {
  return statementOf(await openTable(bytes, options, false), options, false)
}

/** @param isCut - `bytes` is only the start of the file. */
export async function openTable(
  bytes: AsyncIterable<Uint8Array>,
  options: StatementOptions,
  isCut: boolean,
): Promise<OpenTable> {
  const encoding = { given: options.encoding }
  return { ...(await tableOf(linesOf(bytes, isCut, encoding), knownNames(options), isCut)), encoding }
}

export function statementOf(table: OpenTable, options: StatementOptions, isCut: boolean): Statement {
  const values = new Values(table.header, chooseColumns(table.header, options), options)
  // The stored ids can show their column. But a file with neither of these names needs a person to look at it.
  if (!('amount' in values.columns.at)) requireIds(table.header, values.columns, options)
  const leftOut: LeftOut = { skipped: new Map(), unknown: new Map(), failed: new Map(), unpaid: new Set() }
  const isPayment = paymentTest(table, values, options, leftOut)
  const payments = new Payments(values.columns)
  const checkType = typeCheck(table, values, options)
  const checkFailure = failureCheck(table, values, options)
  const add = (row: StatementRow, cells: Cells) => {
    checkFailure(row, cells)
    checkType(row, cells)
    return payments.add(row, cells)
  }
  let [held, released, heldChars, count] = [[] as Cells[], 0, 0, 0]

  async function* rows(): AsyncGenerator<StatementRow, void> {
    for await (const batch of withIdColumn(table, values, options)) {
      for (const cells of batch) {
        if (!isPayment(cells)) continue
        count++
        const row = values.rowOf(cells)
        const isReady = held.length === 0 && typeof row !== 'function'
        for (const ready of isReady ? add(row, cells) : hold(cells)) yield ready
      }
    }
    const open = yield* release()
    if (open !== undefined && !isCut) throw open()
    if (open !== undefined) values.notes.add(`${open().message}, unless a later row settles it.`)
    for (const ready of payments.release()) yield ready
  }

  function* hold(cells: Cells): Generator<StatementRow, void> {
    held.push(cells)
    heldChars += cells.cells.join().length
    const open = yield* release()
    if (open !== undefined && (held.length > HELD_ROWS_MAX || heldChars > HELD_CHARS_MAX)) throw open()
  }

  /** Yields the held rows up to the first that is still ambiguous. */
  function* release(): Generator<StatementRow, Question | undefined> {
    for (let oldest = held[released]; oldest !== undefined; oldest = held[++released]) {
      const row = values.rowOf(oldest)
      if (typeof row === 'function') return row
      yield* add(row, oldest)
    }
    held = []
    released = heldChars = 0
    return undefined
  }

  function omissions(): Omissions {
    const { layout } = values.columns
    const unknown = [...leftOut.unknown].map(([value, rowCount]) => `${value}: ${rowCount}`).join(', ')
    const failed = [...leftOut.failed.keys()].join(', ')
    const unchecked = [
      failed && `Recorded as done, but a row says that they failed: ${failed}. Look them up at the provider.`,
      unknown && `Rows that were not compared, because the meaning of a value is unknown: ${unknown}.`,
      values.hasConversions ? `${exportAgain(layout, "the amounts of some rows in their calls' currency")}.` : '',
    ]
    const failedRows = { ids: leftOut.unpaid, areAccepted: options.acceptFailed === true }
    return {
      mayLackRows: unknown !== '' || layout.gap !== undefined,
      unchecked: unchecked.filter(Boolean),
      ...(leftOut.unpaid.size > 0 && { failedRows }),
    }
  }

  function reading(): Reading {
    const { layout, at } = values.columns
    const columns = Object.fromEntries(ROLES.filter((role) => role in at).map((role) => [role, values.name(role)]))
    const notes = [...Object.entries(LACKING).flatMap(([role, note]) => (role in at ? [] : note)), ...values.notes]
    if (table.encoding.found === FALLBACK) notes.push(ASSUMED)
    if (layout.gap !== undefined) notes.push(layout.gap)
    if (leftOut.unknown.size > 0) {
      notes.push(`Unknown values: ${[...leftOut.unknown.keys()].join(', ')}. Name all values to compare with --where.`)
    }
    const skipped = Object.fromEntries(leftOut.skipped)
    if (payments.merged > 0) skipped['further rows of one payment'] = payments.merged
    const encoding = encodingName(table.encoding)
    return {
      format: table.format,
      encoding,
      report: layout.name,
      columns,
      rows: count - payments.merged,
      skipped,
      notes,
    }
  }

  const useStoredIds = (stored: StoredIds) => {
    values.stored = stored
  }
  const onSkippedRefund = (callback: LeftOut['onRefund']) => {
    leftOut.onRefund = callback
  }
  return { rows: Object.assign(rows(), { useStoredIds, onSkippedRefund, omissions }), reading }
}
