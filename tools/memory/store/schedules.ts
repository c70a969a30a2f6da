/**
 * Stored schedules in memory. A transaction locks each row that it changes, and its version of the row counts from its commit.
 *
 * @module
 */

import type {
  SchedulePage,
  ScheduleRow,
  ScheduleRows,
  ScheduleStore,
} from '../../../src/contracts/store/schedule-rows.ts'
import { OnceError } from '../../../src/shared/errors.ts'
import { bounded } from '../../../src/shared/waiting.ts'
import type { MemoryTransaction, MemoryTx } from './database.ts'
import type { MemoryOperations } from './operations.ts'

interface Lock {
  readonly owner: MemoryTransaction
  readonly released: Promise<void>
  row: ScheduleRow | undefined
}

/** Ends a deadlock of two transactions. */
const LOCK_MS = 10_000

export class MemorySchedules implements ScheduleStore<MemoryTx> {
  readonly rows: Map<string, ScheduleRow> = new Map()
  readonly #locks = new Map<string, Lock>()
  readonly #operations: MemoryOperations

  constructor(operations: MemoryOperations) {
    this.#operations = operations
  }

  async firstDue(): Promise<ScheduleRows> {
    const latestFirst = this.#byDueTime().toReversed()
    return this.#withTime([...new Map(latestFirst.map((row) => [row.kind, row])).values()])
  }

  async due(kind: string, limit: number): Promise<ScheduleRows> {
    const { rows, nowMs } = this.#withTime(this.#byDueTime())
    const due = rows.filter((row) => row.kind === kind && row.dueAtMs <= nowMs && !this.#locks.has(row.id))
    return { rows: due.slice(0, limit), nowMs }
  }

  async listed(limit: number): Promise<readonly ScheduleRow[]> {
    return this.#byDueTime()
      .filter(({ isListed }) => isListed)
      .slice(0, limit)
  }

  async page(page: SchedulePage, tx?: MemoryTx): Promise<readonly ScheduleRow[]> {
    const { id, kind, scopeStart = '', listedOrDueByMs = Number.POSITIVE_INFINITY, after, limit } = page
    const own = tx && this.#operations.transactionOf(tx)
    const seen = new Map<string, ScheduleRow | undefined>(this.rows)
    for (const [one, { owner, row }] of this.#locks) if (owner === own) seen.set(one, row)
    const placeOf = (row: Pick<ScheduleRow, 'scope' | 'id'>) => row.scope + row.id
    return [...seen.values()]
      .filter((row) => row !== undefined)
      .filter((row) => (id ?? row.id) === row.id && (kind ?? row.kind) === row.kind && row.scope.startsWith(scopeStart))
      .filter((row) => (row.isListed || row.dueAtMs <= listedOrDueByMs) && (!after || placeOf(row) > placeOf(after)))
      .sort((one, other) => (placeOf(one) < placeOf(other) ? -1 : 1))
      .slice(0, limit)
      .map((row) => (page.withPayload ? row : { ...row, payload: '' }))
  }

  async lockIn(tx: MemoryTx, id: string): Promise<ScheduleRows> {
    const { row } = await this.#lock(tx, id)
    return this.#withTime(row === undefined ? [] : [row])
  }

  async putIn(tx: MemoryTx, row: ScheduleRow): Promise<void> {
    const lock = await this.#lock(tx, row.id)
    lock.row = row
  }

  moveIn: ScheduleStore<MemoryTx>['moveIn'] = async (tx, moves) => {
    const moved: string[] = []
    for (const { from, payload, ...state } of moves) {
      const row = this.rows.get(state.id)
      if (row?.token !== from || this.#locks.has(row.id)) continue
      await this.putIn(tx, { ...row, ...state, payload: payload ?? row.payload })
      moved.push(row.id)
    }
    return moved
  }

  async removeIn(tx: MemoryTx, ids: readonly string[]): Promise<number> {
    let count = 0
    for (const id of ids) {
      const lock = await this.#lock(tx, id)
      if (lock.row !== undefined) count += 1
      lock.row = undefined
    }
    return count
  }

  async #lock(tx: MemoryTx, id: string): Promise<Lock> {
    for (let held = this.#locks.get(id); held !== undefined; held = this.#locks.get(id)) {
      if (held.owner === this.#operations.transactionOf(tx)) return held
      if ((await bounded(held.released, LOCK_MS)).kind === 'timeout')
        throw new OnceError('OPERATION_IN_PROGRESS', 'Another transaction has locked the schedule')
    }
    const { promise: released, resolve } = Promise.withResolvers<void>()
    const lock: Lock = { owner: this.#operations.transactionOf(tx), released, row: this.rows.get(id) }
    this.#locks.set(id, lock)
    lock.owner.atEnd((committed) => {
      if (committed && lock.row !== undefined) this.rows.set(id, lock.row)
      else if (committed) this.rows.delete(id)
      this.#locks.delete(id)
      resolve()
    })
    return lock
  }

  #byDueTime(): ScheduleRow[] {
    return [...this.rows.values()].sort((one, other) => one.dueAtMs - other.dueAtMs)
  }

  #withTime(rows: readonly ScheduleRow[]): ScheduleRows {
    return { rows, nowMs: this.#operations.database.now() }
  }
}
