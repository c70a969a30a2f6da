/**
 * Feed: the output of one job as a process has read it. Its followers share it, and each has only its own place in it.
 *
 * @module
 */

import { OUTPUT_ROW, type OutputPage, type OutputRow } from '../../../contracts/store/job/output.ts'
import { contentOf, entryCount, firstIdOf, lastIdOf, type OutputTotals } from '../../stored/output-rows.ts'

/** Followers get lists, because a write for each event and follower would cost far more than the database. */
const LIST_LENGTH_MAX = 65_536
/** What an entry adds to a list besides its value. */
const ENTRY_LENGTH = 64

export type Entry =
  /** `value` is JSON text. */
  | { readonly type: 'output'; readonly id: number; readonly step: string | null; readonly value: string }
  | { readonly type: 'reset'; readonly id: number; readonly step: string | null }
  | { readonly type: 'truncated'; readonly id: number }

export class Feed {
  /** Of the run whose rows are read. */
  id: string
  readonly entries: Entry[] = []
  /** For each step, the id of its last reset. */
  readonly resets: Map<string | null, number> = new Map()
  state: OutputPage['state'] = 'processing'
  /** The name of the last row. */
  after: string = OUTPUT_ROW
  readonly #open: (row: OutputRow, id: string) => OutputRow
  readonly #shared: Map<string, Promise<unknown>> = new Map()
  #lastId = 0
  #totals: OutputTotals | undefined

  /** @param open - Decrypts a row. */
  constructor(id: string, open: (row: OutputRow, id: string) => OutputRow) {
    this.id = id
    this.#open = open
  }

  /** Reads a fact once for all followers. */
  shared<T>(name: string, read: () => Promise<T>): Promise<T> {
    const known = this.#shared.get(name) as Promise<T> | undefined
    if (known !== undefined) return known
    const reading = read()
    this.#shared.set(name, reading)
    reading.catch(() => this.#shared.delete(name))
    return reading
  }

  /** @throws {OnceError} SECRET_MISSING, RESULT_UNAVAILABLE. */
  take({ state, rows }: OutputPage): void {
    for (const row of rows) this.#takeRow(this.#open(row, this.id))
    this.state = state
    if (state === 'processing') return
    // No owner has taken these values back if the job was parked for its crashes, or ended by an operator or an earlier release.
    for (const [step, hasReturned] of this.#totals?.open ?? [])
      if (!hasReturned) this.#add({ type: 'reset', id: ++this.#lastId, step })
  }

  #takeRow(row: OutputRow): void {
    const { groups, previous = 0, totals } = contentOf(row)
    // A fail-over has lost rows.
    if (previous > this.#lastId) this.#add({ type: 'truncated', id: previous })
    let id = firstIdOf(row)
    for (const [step, ...values] of groups) {
      if (values.length === 0) this.#add({ type: 'reset', id: id++, step })
      for (const value of values) this.#add({ type: 'output', id: id++, step, value: JSON.stringify(value) })
    }
    this.#lastId = lastIdOf(firstIdOf(row), entryCount(groups))
    if (totals?.isFull === true && this.#totals?.isFull !== true) this.#add({ type: 'truncated', id: this.#lastId })
    this.#totals = totals
    this.after = row.name
  }

  #add(entry: Entry): void {
    this.entries.push(entry)
    if (entry.type === 'reset') this.resets.set(entry.step, entry.id)
  }
}

/** One follower's place in a feed. It skips values that are taken back already, and the resets of values that it never got. */
export class Place {
  readonly #feed: Feed
  readonly #after: number
  /** The steps of which the follower may have values. */
  readonly #steps: Set<string | null> = new Set()
  /** False if the follower has values that the feed lacks. */
  #isKnown: boolean
  #at = 0

  /** @param after - The id of the last event that the follower has, or 0. */
  constructor(feed: Feed, after: number) {
    this.#feed = feed
    this.#after = after
    this.#isKnown = after === 0
  }

  /** Empty if the feed has nothing new. */
  next(): Entry[] {
    const { entries } = this.#feed
    const list: Entry[] = []
    for (let length = 0; length < LIST_LENGTH_MAX && this.#at < entries.length; this.#at++) {
      const entry = entries[this.#at] as Entry
      if (!this.#isNews(entry)) continue
      list.push(entry)
      length += ENTRY_LENGTH + (entry.type === 'output' ? entry.value.length : 0)
    }
    return list
  }

  #isNews(entry: Entry): boolean {
    const isNew = entry.id > this.#after
    this.#isKnown ||= entry.id === this.#after
    if (entry.type === 'truncated') return isNew
    if (entry.type === 'reset') return (this.#steps.delete(entry.step) || !this.#isKnown) && isNew
    if (isNew && entry.id < (this.#feed.resets.get(entry.step) ?? 0)) return false
    this.#steps.add(entry.step)
    return isNew
  }
}
