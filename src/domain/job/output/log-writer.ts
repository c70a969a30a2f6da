/**
 * Log writer: turns the entries of one ownership into rows, and stores them in batches.
 *
 * @module
 */

import type { NewStep } from '../../../contracts/store/job/job-store.ts'
import { after } from '../../../shared/fake-timer-safe-waits.ts'
import { type EffectPort, untilAnswered } from '../../effect/step-writes.ts'
import { idAfter, lastIdOf, type OutputTotals, outputRow, ROW_LENGTH_MAX } from '../../stored/output-rows.ts'
import { withoutWork } from '../../transaction/current-work.ts'

/** The shortest time between two writes. The first one does not wait. */
const BATCH_MS = 125
/** A job that has written for hours writes less often: once a second after 8,000 rows. */
const MS_PER_ROW = 1 / 8

export class LogWriter {
  readonly #port: EffectPort
  readonly #totals: () => Omit<OutputTotals, 'rows'>
  #lastId: number
  #rows: number
  /** As JSON text. A group with one element is a reset. */
  #groups: string[][] = []
  #entries = 0
  #length = 0
  #hasChanged = false
  readonly #unstored: NewStep[] = []
  #writing: Promise<void> = Promise.resolve()
  #wroteMs: number = Number.NEGATIVE_INFINITY
  #cancel: (() => void) | undefined
  #isClosed = false

  constructor(port: EffectPort, lastId: number, rows: number, totals: () => Omit<OutputTotals, 'rows'>) {
    this.#port = port
    this.#lastId = lastId
    this.#rows = rows
    this.#totals = totals
  }

  /** Of all owners. */
  get rows(): number {
    return this.#rows
  }

  /** Call it after the totals include the entry. @param value - JSON text; absent for a reset. */
  add(step: string | null, value?: string): void {
    const [source, last] = [JSON.stringify(step), this.#groups.at(-1)]
    if (value === undefined) this.#groups.push([source])
    else if (last?.[0] === source && last.length > 1) last.push(value)
    else this.#groups.push([source, value])
    this.#entries += 1
    this.#length += (value ?? source).length + 1
    this.changed()
    if (this.#length > ROW_LENGTH_MAX) this.#closeRow()
  }

  /** The totals need a row. */
  changed(): void {
    this.#hasChanged = true
    if (this.#cancel !== undefined || this.#isClosed) return
    const dueMs = this.#wroteMs + Math.max(BATCH_MS, this.#rows * MS_PER_ROW)
    // The rows of a failed write stay, and the write before the next result reports the error.
    const write = () => void this.flush().catch(() => {})
    this.#cancel = withoutWork(() => after(Math.max(0, dueMs - performance.now()), write))
  }

  /** From now on only `flush` writes. */
  close(): void {
    this.#isClosed = true
    this.#cancel?.()
  }

  /** @throws {OnceError} LEASE_LOST, STORE_UNAVAILABLE. */
  flush(): Promise<void> {
    this.#cancel?.()
    this.#cancel = undefined
    this.#wroteMs = performance.now()
    const write = () => this.#write()
    return (this.#writing = this.#writing.then(write, write))
  }

  async #write(): Promise<void> {
    const { held, store } = this.#port
    this.#closeRow()
    if (held.unsaved !== undefined) await held.unsaved.save()
    for (let row = this.#unstored[0]; row !== undefined; row = this.#unstored[0]) {
      const stored = row
      await untilAnswered(this.#port, () => store.writeStep(held.lease, stored))
      this.#unstored.shift()
    }
  }

  #closeRow(): void {
    if (!this.#hasChanged) return
    const firstId = idAfter(this.#lastId, Date.now())
    const groups = this.#groups.map((group) => `[${group.join()}]`).join()
    const totals = JSON.stringify({ ...this.#totals(), rows: ++this.#rows } satisfies OutputTotals)
    this.#unstored.push(outputRow(firstId, `{"groups":[${groups}],"previous":${this.#lastId},"totals":${totals}}`))
    this.#lastId = lastIdOf(firstId, this.#entries)
    this.#groups = []
    this.#entries = 0
    this.#length = 0
    this.#hasChanged = false
  }
}
