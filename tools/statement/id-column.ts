/**
 * Chooses the columns of ids and references by trying the stored ones. A payment often has several ids, and the shop has stored one of
 * them. A reference often stands in a column that the shop has named, such as one of Stripe's metadata.
 *
 * @module
 */

import type { StoredIds } from '../../src/admin/comparison/file-reader-interface.ts'
import { chooseAmounts } from './amount-column.ts'
import { type Cells, idIn, type Table, textAt } from './cells.ts'
import { type Columns, exportAgain, requireIds } from './columns.ts'
import { objectionTo } from './filters.ts'
import { quoted, StatementError, type StatementOptions } from './options.ts'
import type { Values } from './values.ts'

/** The trial ends when a column has this many stored ids (or references, if no id is sought), or at one of the bounds. */
const HITS_ENOUGH = 20
const TRIED_ROWS_MAX = 20_000
const TRIED_CHARS_MAX = 10_000_000
/** A quantity or a postal code can equal such an id by chance. */
const SHORT_NUMBER = /^\d{0,5}$/

/** The rows of the table. The first ones wait until `values` has the chosen columns. */
export async function* withIdColumn(
  table: Table,
  values: Values,
  options: StatementOptions,
): AsyncGenerator<readonly Cells[], void> {
  const { stored } = values
  const { column } = options
  const seeks = {
    id: stored?.example !== undefined && column?.id === undefined,
    reference: column?.reference === undefined,
    // A layout knows its amounts, so those that differ are differences.
    amount: values.columns.layout.name === undefined && column?.amount !== '',
  }
  let trial =
    stored !== undefined && Object.values(seeks).includes(true) ? new Trial(values.columns, stored, seeks) : undefined
  let hasReferences = false
  const decide = (): Cells[] => {
    const rows = trial?.rows ?? []
    values.columns = trial?.result() ?? values.columns
    if (trial !== undefined) hasReferences = trial.referenceAt !== undefined
    if (trial !== undefined && seeks.amount) chooseAmounts(table.header, trial.payments, values, options)
    trial = undefined
    if (!hasReferences) requireIds(table.header, values.columns, options)
    return rows
  }
  if (trial === undefined) decide()
  for await (const batch of table.rows) {
    if (trial === undefined) yield batch
    else if (trial.add(batch) === 'enough') yield decide()
  }
  yield decide()
}

type Sought = Readonly<Record<'id' | 'reference', boolean>>

class Trial {
  readonly rows: Cells[] = []
  /** The rows that were tried. */
  readonly payments: Cells[] = []
  readonly #columns: Columns
  readonly #stored: StoredIds
  /** The stored ids in each column. The usual columns come first, and win a tie. */
  readonly #hits: Map<number, Set<string>>
  readonly #references = new Map<number, Set<string>>()
  readonly #seeks: Sought
  /** The prefix of the stored ids, while no cell has it and the export is known to leave it out. */
  #lackedPrefix: string | undefined
  #isEnough = false
  #chars = 0

  constructor(columns: Columns, stored: StoredIds, seeks: Sought) {
    this.#seeks = seeks
    this.#columns = columns
    this.#stored = stored
    this.#hits = new Map(columns.ids.map((at) => [at, new Set()]))
    this.#lackedPrefix = seeks.id ? columns.layout.optionalIds?.exec(stored.example ?? '')?.[0] : undefined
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

  /** The usual column stays if it has any stored reference: another may name an earlier order, as for a renewal. */
  get referenceAt(): number | undefined {
    const usual = this.#columns.at.reference ?? -1
    return this.#references.has(usual) ? usual : withMostHits(this.#references)
  }

  result(): Columns {
    const { layout, ids } = this.#columns
    const [id, reference] = [withMostHits(this.#hits), this.referenceAt]
    const at = { ...this.#columns.at, ...(reference !== undefined && { reference }) }
    if (id !== undefined) return { ...this.#columns, at: { ...at, id }, ids: [...new Set([id, ...ids])] }
    // A row with a key or a reference can find its call without an id.
    const needsId = (row: Cells) => textAt(row, at.key) === '' && textAt(row, at.reference) === ''
    if (this.#lackedPrefix === undefined || !this.payments.some(needsId)) return { ...this.#columns, at }
    throw new StatementError(exportAgain(layout, `the stored ids, which begin with ${quoted(this.#lackedPrefix)}`))
  }

  #try(row: Cells): void {
    const { at, ids } = this.#columns
    this.payments.push(row)
    for (const column of row.cells.keys()) {
      const id = idIn(textAt(row, column))
      if (this.#lackedPrefix !== undefined && id.startsWith(this.#lackedPrefix)) this.#lackedPrefix = undefined
      const isTelling = !SHORT_NUMBER.test(id) && column !== at.amount
      if (this.#seeks.id && (isTelling || ids.includes(column)) && this.#stored.callOf(id) !== undefined) {
        if (addHit(this.#hits, column, id)) this.#isEnough = true
      }
      if (this.#seeks.reference && (isTelling || column === at.reference) && this.#stored.hasReference(id)) {
        if (addHit(this.#references, column, id) && !this.#seeks.id) this.#isEnough = true
      }
    }
  }
}

/** Returns whether the column has enough. */
function addHit(all: Map<number, Set<string>>, column: number, text: string): boolean {
  const hits = (all.get(column) ?? new Set<string>()).add(text)
  all.set(column, hits)
  return hits.size >= HITS_ENOUGH
}

function withMostHits(all: ReadonlyMap<number, ReadonlySet<string>>): number | undefined {
  return [...all].filter(([, hits]) => hits.size > 0).sort(([, a], [, b]) => b.size - a.size)[0]?.[0]
}
