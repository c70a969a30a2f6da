/**
 * The counts of repeats on MongoDB. Loaded at their first use.
 *
 * The first write creates the collection and its index. A migration would stop every upgraded process until it has run.
 *
 * @module
 */

import type { NewRepeats, RepeatStore } from '../../../../contracts/store/repeat-counts.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { fromNow } from '../connection/expressions.ts'
import type { Document } from '../driver-types.ts'
import { type CollectionDeclaration, PREFIX } from '../schema/collection-declaration.ts'

interface RepeatDocument {
  /** Id, part, event and name, with spaces between them. */
  readonly _id: string
  readonly format: 1
  readonly count: number
  readonly firstAt: Date
  readonly lastAt: Date
}

export const REPEATS: CollectionDeclaration<RepeatDocument> = {
  name: `${PREFIX}repeat`,
  indexes: [{ name: 'last_at', key: { lastAt: 1 } }],
}

const indexed = new WeakSet<MongoDatabase>()

export function mongoRepeats(database: MongoDatabase): RepeatStore {
  const repeats = () => database.collection(REPEATS)
  return {
    // The driver does not show how many of its connections are free.
    hasRoom: () => true,
    async add(rows) {
      await database.run('recording repeats', () => repeats().bulkWrite(rows.map(upsertOf), { ordered: false }))
      if (indexed.has(database)) return
      indexed.add(database)
      const command = { createIndexes: REPEATS.name, indexes: REPEATS.indexes }
      // Without the right to create it, the purge reads the whole collection.
      await database.run('indexing repeats', () => database.db.command(command)).catch(() => {})
    },
    async read(ids, limit) {
      const filter = { $or: ids.map((id) => ({ _id: { $gt: `${id} `, $lt: `${id}!` } })) }
      const found = await database.run('reading repeats', () => repeats().find(filter, { limit }).toArray())
      return found.map(({ _id, count, firstAt, lastAt }) => {
        const [id = '', part = '', event = '', ...name] = _id.split(' ')
        return { id, part, event, name: name.join(' '), count, firstAtMs: +firstAt, lastAtMs: +lastAt }
      })
    },
    async purge({ graceMs, limit }) {
      const lastAt = { $lte: new Date((await database.now()).getTime() - graceMs) }
      return await database.run('removing old counts of repeats', async () => {
        const due = await repeats()
          .find({ lastAt }, { limit, projection: { _id: 1 } })
          .toArray()
        if (due.length === 0) return { removed: 0, after: undefined }
        const { deletedCount } = await repeats().deleteMany({ _id: { $in: due.map(({ _id }) => _id) }, lastAt })
        return { removed: deletedCount, after: due.length === limit ? '' : undefined }
      })
    },
  }
}

function upsertOf({ id, part, event, name, count, firstAgeMs, lastAgeMs }: NewRepeats): Document {
  const $set = {
    format: 1,
    count: { $add: [{ $ifNull: ['$count', 0] }, count] },
    firstAt: { $min: ['$firstAt', fromNow(-firstAgeMs)] },
    lastAt: { $max: ['$lastAt', fromNow(-lastAgeMs)] },
  }
  return { updateOne: { filter: { _id: `${id} ${part} ${event} ${name}` }, update: [{ $set }], upsert: true } }
}
