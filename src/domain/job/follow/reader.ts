/**
 * Reader: one follower's position in the output of a job. It turns each page into the entries that this follower lacks, and holds no more
 * than one parsed row. Pure.
 *
 * @module
 */

import { OUTPUT_ROW, type OutputPage, type OutputRequest, type OutputRow } from '../../../contracts/store/job/output.ts'
import {
  type Batch,
  batchesOf,
  contentOf,
  entryCount,
  lastIdOf,
  nameOfRow,
  type OutputTotals,
} from '../../stored/output-rows.ts'

export type Entry =
  /** `value` is JSON text. */
  | { readonly type: 'output'; readonly id: number; readonly step: string | null; readonly value: string }
  | { readonly type: 'reset'; readonly id: number; readonly step: string | null }
  | { readonly type: 'truncated'; readonly id: number }

export type Position = Omit<OutputRequest, 'id'>

/** For each step, the id of its last reset in a page. */
type Resets = ReadonlyMap<string | null, number>

export class Reader {
  position: Position
  /** The follower has every entry up to this id. */
  #lastId: number
  /** The steps of which the follower has values. Undefined if it has resumed, and so may have values of any step. */
  readonly #steps: Set<string | null> | undefined
  /** The end and the totals of the last row. */
  #endId = 0
  #totals: OutputTotals | undefined

  /** @param after - The id of the last event that the follower has, or 0. */
  constructor(after: number) {
    this.position = after === 0 ? { after: OUTPUT_ROW } : { after: nameOfRow(after), isSeek: true }
    this.#lastId = after
    this.#steps = after === 0 ? new Set() : undefined
  }

  /** Skips the values that this page takes back, and the resets of values that the follower never got. @param page - Decrypted. */
  *entries(page: OutputPage): Generator<Entry, void> {
    const resets = resetsIn(page.rows)
    for (const row of page.rows) yield* this.#ofRow(row, resets)
    if (!isLast(page)) return
    // No owner has taken these values back if the job was parked for its crashes, or ended by an operator.
    const open = (this.#totals?.open ?? []).flatMap(([step, hasReturned]) => (hasReturned ? [] : [[step] as const]))
    yield* this.#ofBatch([this.#endId + 1, 0, ...open], resets)
  }

  *#ofRow(row: OutputRow, resets: Resets): Generator<Entry, void> {
    const content = contentOf(row)
    const beforeId = this.#lastId
    for (const batch of batchesOf(row, content)) yield* this.#ofBatch(batch, resets)
    const becameFull = content.totals?.isFull === true && this.#totals?.isFull !== true
    if (becameFull && this.#endId > beforeId) yield { type: 'truncated', id: this.#endId }
    this.#totals = content.totals
    this.position = { after: row.name }
  }

  *#ofBatch([firstId, previous, ...groups]: Batch, resets: Resets): Generator<Entry, void> {
    // A fail-over has lost rows.
    if (previous > this.#lastId) yield { type: 'truncated', id: previous }
    let id = firstId - 1
    for (const [step, ...values] of groups) {
      if (values.length === 0 && ++id > this.#lastId && this.#steps?.delete(step) !== false)
        yield { type: 'reset', id, step }
      const skipsUntil = Math.max(this.#lastId, resets.get(step) ?? 0)
      for (const value of values) {
        if (++id <= skipsUntil) continue
        this.#steps?.add(step)
        yield { type: 'output', id, step, value: JSON.stringify(value) }
      }
    }
    this.#endId = lastIdOf(firstId, entryCount(groups))
    this.#lastId = Math.max(this.#lastId, this.#endId)
  }
}

/** No more rows come, unless a person lets the job go on. */
export function isLast({ state, isCut }: OutputPage): boolean {
  return !isCut && state !== 'processing'
}

function resetsIn(rows: readonly OutputRow[]): Resets {
  const resets = new Map<string | null, number>()
  for (const row of rows) {
    for (const [firstId, , ...groups] of batchesOf(row, contentOf(row))) {
      let id = firstId
      for (const group of groups) {
        if (group.length === 1) resets.set(group[0], id)
        id += entryCount([group])
      }
    }
  }
  return resets
}
