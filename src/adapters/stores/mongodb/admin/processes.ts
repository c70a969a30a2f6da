/**
 * The rows of processes on MongoDB. Loaded at their first use.
 *
 * `_id` begins with the time, so the collection needs no other index and no migration: the first write creates it.
 *
 * @module
 */

import type { ProcessStore } from '../../../../contracts/store/process-rows.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import type { Document } from '../driver-types.ts'
import { type CollectionDeclaration, PREFIX } from '../schema/collection-declaration.ts'

interface ProcessDocument {
  /** The time in ISO form, a space, and the id of the process. */
  readonly _id: string
  readonly format: 1
  readonly sample: string
}

const PROCESSES: CollectionDeclaration<ProcessDocument> = { name: `${PREFIX}process`, indexes: [] }

const timeText = (ms: number): string => new Date(ms).toISOString()

export function mongoProcesses(database: MongoDatabase): ProcessStore {
  const rowsOf = async (periodMs: number, stages: readonly Document[]) => {
    const nowMs = (await database.now()).getTime()
    const period = { $gt: timeText(nowMs - periodMs), ...(periodMs > 0 && { $lt: timeText(nowMs + 1) }) }
    const pipeline = [{ $match: { _id: period } }, { $sort: { _id: -1 } }, ...stages]
    const found = await database.run('reading the rows of processes', () =>
      database.collection(PROCESSES).aggregate(pipeline).toArray(),
    )
    return found.map(({ _id, sample }) => {
      const [at = '', id = ''] = _id.split(' ')
      return { id, atMs: Date.parse(at), ageMs: Math.max(0, nowMs - Date.parse(at)), sample }
    })
  }
  return {
    async write(id, sample, keepMs, aheadMs = 0) {
      const nowMs = (await database.now()).getTime()
      const _id = `${timeText(nowMs + aheadMs)} ${id}`
      await database.run('writing the row of this process', async () => {
        const rows = database.collection(PROCESSES)
        await rows.updateOne({ _id }, { $set: { format: 1, sample } }, { upsert: true })
        const replaced = { $gt: timeText(nowMs), $ne: _id, $regex: `${id}$` }
        await rows.deleteMany({ $or: [{ _id: { $lt: timeText(nowMs - keepMs) } }, { _id: replaced }] })
      })
      return nowMs + aheadMs
    },
    read: (periodMs, $limit) => rowsOf(periodMs, [{ $limit }]),
    ends: (periodMs) =>
      rowsOf(periodMs, [
        { $group: { _id: { $last: { $split: ['$_id', ' '] } }, oldest: { $min: '$_id' }, newest: { $max: '$_id' } } },
        { $set: { ends: ['$oldest', '$newest'] } },
        { $lookup: { from: PROCESSES.name, localField: 'ends', foreignField: '_id', as: 'row' } },
        { $unwind: '$row' },
        { $replaceWith: '$row' },
      ]),
  }
}
