/**
 * Progress on MongoDB: one document for each line, compared and replaced in the caller's transaction.
 *
 * @module
 */

import {
  type ProgressIdentity,
  type ProgressLines,
  type ProgressRecord,
  type ProgressStore,
  SCHEDULE_SCOPE_START,
} from '../../../../contracts/store/stream-and-schedule-progress.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { refuseNewerFormat, refuseTooLarge } from '../connection/errors.ts'
import { literals, NOW } from '../connection/expressions.ts'
import type { MongoTx } from '../driver-types.ts'
import { inCallersTransaction } from '../transaction/callers-transaction.ts'
import { PROGRESS, PROGRESS_FORMAT } from './documents.ts'

export class MongoProgress implements ProgressStore<MongoTx> {
  readonly #database: MongoDatabase

  constructor(database: MongoDatabase) {
    this.#database = database
  }

  async read(id: string): Promise<ProgressRecord> {
    const database = this.#database
    const line = await database.run('reading progress', () => database.collection(PROGRESS).findOne({ _id: id }))
    const nowMs = (await database.now()).getTime()
    if (line === null) return { number: 0, position: null, nowMs, ageMs: null }
    refuseNewerFormat('The progress', line, PROGRESS_FORMAT)
    return { number: line.number, position: line.position, nowMs, ageMs: nowMs - line.advancedAt.getTime() }
  }

  async schedules(limit: number): Promise<ProgressLines> {
    const database = this.#database
    // The next part of a scope starts with a quotation mark, and `#` is the character after that.
    const filter = { scope: { $gt: SCHEDULE_SCOPE_START, $lt: `${SCHEDULE_SCOPE_START}#` } }
    const found = await database.run('reading the schedules', () =>
      database.collection(PROGRESS).find(filter, { limit }).toArray(),
    )
    for (const line of found) refuseNewerFormat('The progress', line, PROGRESS_FORMAT)
    const lines = found.map(({ _id, scope, name, number, position }) => ({ id: _id, scope, name, number, position }))
    return { lines, nowMs: (await database.now()).getTime() }
  }

  /** A concurrent advance is the driver's conflict. The transaction then runs again, and is fenced. */
  async advanceIn(
    tx: MongoTx,
    identity: ProgressIdentity,
    from: number,
    position: string,
  ): Promise<'advanced' | 'fenced'> {
    const { id, scope, name } = identity
    refuseTooLarge('The position', [position, scope, name])
    const next = {
      _id: '$_id',
      ...literals({ format: PROGRESS_FORMAT, scope, name, number: from + 1, position }),
      advancedAt: NOW,
    }
    // No insert, because a duplicate key would roll the caller's transaction back.
    const update = [{ $replaceWith: { $cond: [{ $eq: [{ $ifNull: ['$number', 0] }, from] }, next, '$$ROOT'] } }]
    const { modifiedCount, upsertedCount } = await inCallersTransaction(
      this.#database,
      tx,
      'storing a position',
      (session) => this.#database.collection(PROGRESS).updateOne({ _id: id }, update, { session, upsert: from === 0 }),
    )
    return modifiedCount + upsertedCount === 1 ? 'advanced' : 'fenced'
  }
}
