/**
 * Feed: what the followers of one job share in a process. Each has its own reader (./reader.ts).
 *
 * @module
 */

import type { OutputPage, OutputRow } from '../../../contracts/store/job/output.ts'

export class Feed {
  /** Of the run whose rows are read. */
  id: string
  /** As the last follower that has reached the end of the rows has found it. */
  state: OutputPage['state'] = 'processing'
  readonly #open: (row: OutputRow, id: string) => OutputRow
  readonly #shared: Map<string, Promise<unknown>> = new Map()

  /** @param open - Decrypts a row. */
  constructor(id: string, open: (row: OutputRow, id: string) => OutputRow) {
    this.id = id
    this.#open = open
  }

  /** Reads a fact once for all followers, and again if the job has another state. */
  shared<T>(name: string, read: () => Promise<T>): Promise<T> {
    const key = `${name} ${this.state}`
    return this.#shared.getOrInsertComputed(key, () => {
      const reading = read()
      reading.catch(() => this.#shared.delete(key))
      return reading
    }) as Promise<T>
  }

  /** Returns the page decrypted. @throws {OnceError} SECRET_MISSING, RESULT_UNAVAILABLE. */
  take(page: OutputPage): OutputPage {
    const rows = page.rows.map((row) => this.#open(row, this.id))
    if (!page.isCut) this.state = page.state
    return { ...page, rows }
  }
}
