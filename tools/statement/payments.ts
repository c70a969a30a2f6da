/**
 * Makes one row of the several that an export has for a payment: its steps, and the parts in which it was captured.
 *
 * Rows with the same id, step and part all stay, so that the comparison reports them.
 *
 * @module
 */

import type { StatementRow } from '../../src/admin/comparison/statement-row.ts'
import { hashOf } from '../../src/admin/comparison/typed-columns.ts'
import { sumOf } from './amount.ts'
import { type Cells, plain, textAt } from './cells.ts'
import type { Columns } from './columns.ts'

interface Payment {
  readonly step: number
  readonly parts: string[]
  readonly rows: StatementRow[]
}

/** The rows of a payment come in any order, so they wait. At this bound, the older half goes on. */
const WAITING_ROWS_MAX = 100_000
const PARTS_MAX = 100
/** A `Map` holds no more than 2 ** 24. */
const PASSED_MAX = 10_000_000

export class Payments {
  /** The number of rows that another row stands for. */
  merged = 0
  readonly #columns: Columns
  readonly #waiting = new Map<string, Payment>()
  /** The step of each payment that has gone on, by the hash of its id. */
  readonly #passed = new Map<number, number>()
  #waitingRows = 0

  constructor(columns: Columns) {
    this.#columns = columns
  }

  /** Returns the rows that can be compared now. */
  add(row: StatementRow, cells: Cells): StatementRow[] {
    const { stepAt, partAt, layout } = this.#columns
    const { id } = row
    if (id === undefined || (stepAt === undefined && partAt === undefined)) return [row]
    const [name, part] = [plain(textAt(cells, stepAt)), textAt(cells, partAt)]
    const step = [...(layout.steps?.order ?? []), /^/].findIndex((pattern) => pattern.test(name))
    const payment = this.#waiting.get(id)
    const passedStep = this.#passed.size === 0 ? undefined : this.#passed.get(hashOf(id, 0))
    if (step !== (passedStep ?? step) || step > (payment?.step ?? step)) this.merged += 1
    else if (step === payment?.step) this.#join(payment, row, part)
    else {
      const replaced = payment?.rows.length ?? 0
      this.merged += replaced
      this.#waitingRows += 1 - replaced
      this.#waiting.set(id, { step, parts: [part], rows: [row] })
    }
    return this.#waitingRows < WAITING_ROWS_MAX ? [] : this.release(WAITING_ROWS_MAX / 2)
  }

  release(keptRows = 0): StatementRow[] {
    const released: StatementRow[][] = []
    const remembers = keptRows > 0 && this.#columns.stepAt !== undefined && this.#passed.size < PASSED_MAX
    for (const [id, { step, rows }] of this.#waiting) {
      if (this.#waitingRows <= keptRows) break
      if (remembers) this.#passed.set(hashOf(id, 0), step)
      this.#waiting.delete(id)
      this.#waitingRows -= rows.length
      released.push(rows)
    }
    return released.flat()
  }

  #join({ parts, rows }: Payment, row: StatementRow, part: string): void {
    const [first] = rows
    const isPart = parts.length < PARTS_MAX && !parts.includes(part) && first?.currency === row.currency
    if (isPart && first?.amount !== undefined && row.amount !== undefined) {
      parts.push(part)
      rows[0] = { ...first, amount: sumOf(first.amount, row.amount) }
      this.merged += 1
    } else {
      rows.push(row)
      this.#waitingRows += 1
    }
  }
}
