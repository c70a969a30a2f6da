/**
 * Chooses the column of ids by trying the stored ones. A payment often has several ids, and the shop has stored one of them.
 *
 * @module
 */

import type { StoredIds } from '../../src/admin/comparison/file-reader-interface.ts'
import { type Cells, idIn, type Table, textAt } from './cells.ts'
import { type Columns, exportAgain, requireIds } from './columns.ts'
import { objectionTo } from './filters.ts'
import { quoted, StatementError, type StatementOptions } from './options.ts'
import type { Values } from './values.ts'

/** The trial ends when a column has this many stored ids, or at one of the bounds. */
const HITS_ENOUGH = 20
const TRIED_ROWS_MAX = 20_000
const TRIED_CHARS_MAX = 10_000_000
/** A quantity or a postal code can equal such an id by chance. */
const SHORT_NUMBER = /^\d{0,5}$/

/** The rows of the table. The first ones wait until `values` has the chosen column. */
export async function* withIdColumn(
  table: Table,
  values: Values,
  options: StatementOptions,
): AsyncGenerator<readonly Cells[], void> {
  const { stored } = values
  const isNamed = options.column?.id !== undefined
  let trial = stored?.example === undefined || isNamed ? undefined : new Trial(values.columns, stored)
  const decide = (): Cells[] => {
    const rows = trial?.rows ?? []
    values.columns = trial?.result() ?? values.columns
    trial = undefined
    requireIds(table.header, values.columns, options)
    return rows
  }
  if (trial === undefined) decide()
  for await (const batch of table.rows) {
    if (trial === undefined) yield batch
    else if (trial.add(batch) === 'enough') yield decide()
  }
  yield decide()
}

class Trial {
  readonly rows: Cells[] = []
  readonly #columns: Columns
  readonly #stored: StoredIds
  /** The stored ids in each column. The usual columns come first, and win a tie. */
  readonly #hits: Map<number, Set<string>>
  /** The prefix of the stored ids, while no cell has it and the export is known to leave it out. */
  #lackedPrefix: string | undefined
  #hasPayments = false
  #isEnough = false
  #chars = 0

  constructor(columns: Columns, stored: StoredIds) {
    this.#columns = columns
    this.#stored = stored
    this.#hits = new Map(columns.ids.map((at) => [at, new Set()]))
    this.#lackedPrefix = columns.layout.optionalIds?.exec(stored.example ?? '')?.[0]
  }

  add(batch: readonly Cells[]): 'enough' | 'more' {
    for (const row of batch) {
      this.rows.push(row)
      this.#chars += row.cells.join().length
      if (!this.#isEnough && objectionTo(row.cells, this.#columns.filters) === undefined) this.#try(row)
      this.#isEnough ||= this.rows.length >= TRIED_ROWS_MAX || this.#chars >= TRIED_CHARS_MAX
    }
    return this.#isEnough ? 'enough' : 'more'
  }

  result(): Columns {
    const { layout, at, ids } = this.#columns
    const found = [...this.#hits].filter(([, hits]) => hits.size > 0).sort(([, a], [, b]) => b.size - a.size)
    const id = found[0]?.[0]
    if (id !== undefined) return { ...this.#columns, at: { ...at, id }, ids: [...new Set([id, ...ids])] }
    if (this.#lackedPrefix === undefined || !this.#hasPayments) return this.#columns
    throw new StatementError(exportAgain(layout, `the stored ids, which begin with ${quoted(this.#lackedPrefix)}`))
  }

  #try(row: Cells): void {
    const { at, ids } = this.#columns
    // A row with a key or a reference can find its call without an id.
    this.#hasPayments ||= textAt(row, at.key) === '' && textAt(row, at.reference) === ''
    for (const column of row.cells.keys()) {
      const id = idIn(textAt(row, column))
      if (this.#lackedPrefix !== undefined && id.startsWith(this.#lackedPrefix)) this.#lackedPrefix = undefined
      if (!ids.includes(column) && (SHORT_NUMBER.test(id) || column === at.amount)) continue
      if (this.#stored.callOf(id) === undefined) continue
      const hits = (this.#hits.get(column) ?? new Set<string>()).add(id)
      this.#hits.set(column, hits)
      this.#isEnough ||= hits.size >= HITS_ENOUGH
    }
  }
}
