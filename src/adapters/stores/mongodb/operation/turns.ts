/**
 * Turns: a route that reads a document in order to change it waits at the read, like `select … for update`.
 *
 * A wait at the write would come too late, because the handler has then seen the old document. MongoDB has no lock for a
 * read, and a write to the user's document would reach validators and change streams. So the transaction inserts a claim
 * under the document's name and deletes it again: that conflicts with every other turn, in any process, and stores nothing.
 *
 * @module
 */

import { hash } from 'node:crypto'
import type { MongoDatabase } from '../connection/database.ts'
import type { MongoSession } from '../driver.ts'
import type { Call } from '../transaction/bound-collection.ts'
import type { Turns } from '../transaction/handle.ts'
import { textOf } from '../transaction/journal.ts'
import { OPERATION_FORMAT, OPERATIONS } from './documents.ts'

/** Of one read. */
const TURNS_MAX = 32
/** Pairs of a route and a collection. */
const HABITS_MAX = 10_000
const CHANGES = /^(update|replace|delete|findOneAnd|bulkWrite)/

/**
 * By route and collection: whether the route changes the collection after reading it. An unknown pair takes turns, so that the
 * first requests of a process wait too.
 */
export type Habits = Map<string, boolean>

/** The turns of one transaction. */
export class RouteTurns implements Turns {
  readonly #database: MongoDatabase
  readonly #habits: Habits
  readonly #route: string
  readonly #read: Set<string> = new Set()

  constructor(database: MongoDatabase, habits: Habits, route: string) {
    this.#database = database
    this.#habits = habits
    this.#route = route
  }

  async after({ database, collection, method }: Call, result: unknown, session: MongoSession): Promise<void> {
    const pair = `${collection}\0${this.#route}`
    if (this.#read.has(pair) && CHANGES.test(method)) this.#learn(pair, true)
    if (method !== 'findOne' && method !== 'find') return
    const found = (Array.isArray(result) ? result.slice(0, TURNS_MAX) : [result]) as ({ _id?: unknown } | null)[]
    const ids = found.map((document) => document?._id).filter((id) => id !== undefined)
    if (ids.length === 0) return
    this.#read.add(pair)
    if (this.#habits.get(pair) === false) return
    const names = [...new Set(ids.map((id) => hash('sha256', textOf([database, collection, id]), 'hex')))]
    const claims = this.#database.collection(OPERATIONS)
    await claims.insertMany(
      names.map((_id) => ({ _id, format: OPERATION_FORMAT, token: '' })),
      { session },
    )
    await claims.deleteMany({ _id: { $in: names } }, { session })
  }

  /** Only a commit shows that the route does not write: a refusal has usually left the handler early. */
  committed(): void {
    for (const pair of this.#read) if (!this.#habits.has(pair)) this.#learn(pair, false)
  }

  #learn(pair: string, changes: boolean): void {
    if (this.#habits.size >= HABITS_MAX) this.#habits.clear()
    this.#habits.set(pair, changes)
  }
}
