/**
 * The times and links of operations on MongoDB.
 *
 * @module
 */

import type { Lineages } from '../../../../../contracts/store/admin/lineage.ts'
import type { MongoDatabase } from '../../connection/call-runner.ts'
import { JobRecords } from '../../job/document-access.ts'
import { JOBS, STEPS } from '../../job/documents.ts'
import { NO_OUTPUT } from '../../job/output.ts'

const DOING = 'reading the links of an operation'
const WITHOUT_DATA = { projection: { result: 0, 'effect.request': 0 } }

export function lineages(database: MongoDatabase): Lineages {
  return {
    lineage: (id) =>
      database.run(DOING, async () => {
        const found = await new JobRecords(database).read(id)
        if (found === undefined) return undefined
        const { job, now } = found
        const record = 'expiresAt' in found ? found : undefined
        const steps =
          job &&
          (await database
            .collection(STEPS)
            .find({ operation: id, ...NO_OUTPUT }, WITHOUT_DATA)
            .toArray())
        return {
          nowMs: now.getTime(),
          createdAtMs: (job?.createdAt ?? record?.finishedAt)?.getTime(),
          isLeased: job !== undefined,
          kind: job?.kind ?? undefined,
          startedBy: job?.startedBy,
          family: job?.family,
          links: record?.links,
          steps: (steps ?? []).map(({ name, createdAt, effect, links }) => ({
            name,
            createdAtMs: (createdAt ?? effect?.firstAttemptAt)?.getTime(),
            lastAttemptAtMs: effect?.lastAttemptAt.getTime(),
            formerKeys: effect?.formerKeys,
            links,
          })),
        }
      }),
    linking: (linked, firstId, lastId) =>
      database.run(DOING, async () => {
        const [range, links] = [{ $gte: firstId, $lte: lastId }, { $regex: linked }]
        const record = await database
          .collection(JOBS)
          .findOne({ _id: range, $or: [{ links }, { 'job.startedBy': linked }] }, { projection: { _id: 1 } })
        if (record !== null) return record._id
        return (await database.collection(STEPS).findOne({ operation: range, links }, WITHOUT_DATA))?.operation
      }),
  }
}
