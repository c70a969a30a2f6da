/**
 * The questions before a repair on MongoDB. Loaded at their first use.
 *
 * @module
 */

import type { EvidenceStore, FoundResults } from '../../../../contracts/store/evidence.ts'
import { ENCRYPTED } from '../../../../contracts/store/job.ts'
import type { MongoDatabase } from '../connection/database.ts'
import { literal } from '../connection/expressions.ts'
import { STEPS } from '../job/documents.ts'
import { JobRecords } from '../job/records.ts'
import { versionOf } from '../job/rows.ts'

export function mongoEvidence(database: MongoDatabase): EvidenceStore {
  const records = new JobRecords(database)
  return {
    async version(id) {
      const found = await database.run('reading the version of an operation', () => records.read(id))
      return found && versionOf(found)
    },
    async results({ name, texts, effectsMax, limit, charsMax }) {
      const steps = database.collection(STEPS)
      const newest = [
        { $match: { name, 'effect.lastAttemptAt': { $exists: true } } },
        { $sort: { 'effect.lastAttemptAt': -1 } },
        { $limit: effectsMax },
      ]
      const contains = texts.map((text) => ({ $gte: [{ $indexOfBytes: ['$result', literal(text)] }, 0] }))
      const result = { $cond: [{ $lte: [{ $strLenBytes: '$result' }, charsMax] }, '$result', null] }
      const matching = [
        {
          $match: {
            result: { $type: 'string' },
            $expr: { $or: [{ $gte: ['$resultVersion', ENCRYPTED] }, ...contains] },
          },
        },
        { $limit: limit },
        { $project: { _id: 0, id: '$operation', resultVersion: 1, result } },
      ]
      return await database.run('comparing results', async () => {
        const results = await steps.aggregate<FoundResults['results'][number]>([...newest, ...matching]).toArray()
        const [counted] = await steps
          .aggregate<{ readonly searched: number }>([...newest, { $count: 'searched' }])
          .toArray()
        return { results, searched: counted?.searched ?? 0 }
      })
    },
  }
}
