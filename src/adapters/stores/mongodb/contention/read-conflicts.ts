/**
 * Read conflicts: a route that reads a document in order to change it conflicts at the read, if the document is in use or has changed
 * since the snapshot. A conflict at the write would come too late, because the handler has then seen the old document.
 *
 * A write to the user's document would reach validators and change streams. So the transaction inserts a claim under the
 * document's name and deletes it before the commit: that conflicts with every other turn, in any process, and stores nothing.
 *
 * @module
 */

import type { MongoDatabase } from '../connection/call-runner.ts'
import type { MongoSession } from '../driver-types.ts'
import { OPERATIONS } from '../operation/documents.ts'
import { insertClaims } from '../operation/take-key.ts'

/** The turns of one transaction. Its methods throw the driver's errors. */
export class ReadConflicts {
  readonly #database: MongoDatabase
  readonly #taken: Set<string> = new Set()

  constructor(database: MongoDatabase) {
    this.#database = database
  }

  take(names: readonly string[], session: MongoSession): Promise<unknown> | undefined {
    const lacking = [...new Set(names)].filter((name) => !this.#taken.has(name))
    for (const name of lacking) this.#taken.add(name)
    return lacking.length === 0 ? undefined : insertClaims(this.#database, lacking, session)
  }

  remove(session: MongoSession): Promise<unknown> | undefined {
    if (this.#taken.size === 0) return undefined
    return this.#database.collection(OPERATIONS).deleteMany({ _id: { $in: [...this.#taken] } }, { session })
  }

  rolledBack(): void {
    this.#taken.clear()
  }
}
