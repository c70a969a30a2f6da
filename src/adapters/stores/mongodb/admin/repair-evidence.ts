/**
 * The questions before a repair on MongoDB. Loaded at their first use.
 *
 * @module
 */

import type { EvidenceStore, FoundResults } from '../../../../contracts/store/admin/repair-evidence.ts'
import { ENCRYPTED } from '../../../../contracts/store/job/step-formats.ts'
import { runIdsOf } from '../../../../domain/stored/runs-per-key.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { literal } from '../connection/expressions.ts'
import type { Document } from '../driver-types.ts'
import { JobRecords } from '../job/document-access.ts'
import { JOBS, STEPS } from '../job/documents.ts'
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
      const newest = newestCalls(name, effectsMax)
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
    answers({ name, effectsMax, limit, charsMax }, kind) {
      const fits = { $lte: [{ $strLenBytes: { $ifNull: ['$result', ''] } }, charsMax] }
      const pipeline = [
        ...newestCalls(name, effectsMax),
        { $match: { state: 'done', 'effect.answeredAttempt': { $ne: null }, result: { $ne: null }, $expr: fits } },
        { $project: { _id: 0, id: '$operation', resultVersion: 1, result: 1 } },
      ]
      return database.run('comparing results', async () => {
        const results = await database.collection(STEPS).aggregate<FoundResults['results'][number]>(pipeline).toArray()
        const filter = { _id: { $in: results.map(({ id }) => id) }, 'job.kind': kind }
        const ofKind = await database
          .collection(JOBS)
          .find(filter, { projection: { _id: 1 } })
          .toArray()
        const ids = new Set(ofKind.map(({ _id }) => _id))
        return results.filter(({ id }) => ids.has(id)).slice(0, limit)
      })
    },
    async extraResults(id, name) {
      const step = await database.run('counting extra results', () =>
        database.collection(STEPS).findOne({ operation: id, name }, { projection: { extraHashes: 1 } }),
      )
      return step?.extraHashes?.length ?? 0
    },
    async runs(id) {
      const [$gte, $lte] = runIdsOf(id)
      const pipeline = [
        { $match: { _id: { $gte, $lte } } },
        { $group: { _id: '$job.kind', retentionMs: { $max: '$job.retentionMs' } } },
      ]
      const kinds = await database.run('reading the retention of a job', () =>
        database.collection(JOBS).aggregate<{ _id: string | null; retentionMs: number | null }>(pipeline).toArray(),
      )
      return kinds.map(({ _id: kind, retentionMs }) => ({ kind, retentionMs }))
    },
  }
}

function newestCalls(name: string, effectsMax: number): Document[] {
  return [
    { $match: { name, 'effect.lastAttemptAt': { $exists: true } } },
    { $sort: { 'effect.lastAttemptAt': -1 } },
    { $limit: effectsMax },
  ]
}
