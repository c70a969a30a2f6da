/**
 * The runs of one key: finding them, and letting one wait for another.
 *
 * @module
 */

import type { JobRecord, Lease } from '../../../../contracts/store/job/job-store.ts'
import type { RunWait } from '../../../../contracts/store/job/runs-per-key.ts'
import { isRunOf, runIdsOf, withRunFacts } from '../../../../domain/stored/runs-per-key.ts'
import type { Document, MongoSession } from '../driver-types.ts'
import type { JobRecords } from './document-access.ts'
import { LATEST, UNFINISHED } from './documents.ts'
import { isUnfinished, jobRecordOf, type ReadJob, type ReadOperation } from './rows.ts'
import { dueIn, jobFields, ownedBy } from './update-expressions.ts'

/** Stages of a read for `runRecordOf`. A second read would cost every job a round trip. */
export const WITH_LATEST: readonly Document[] = [
  { $lookup: { from: LATEST.name, localField: '_id', foreignField: '_id', as: 'latest' } },
]

export function runRecordOf(found: ReadJob & { readonly latest?: readonly unknown[] }): JobRecord {
  return { ...jobRecordOf(found), ...withRunFacts({ ...found.job, hasRuns: found.latest?.length === 1 }) }
}

/** Throws the driver's errors. An unfinished newest run is last even if the clock was set back. */
export async function runsOfKey(records: JobRecords, keyId: string, session?: MongoSession): Promise<string[]> {
  const latest = await records.database.collection(LATEST).findOne({ _id: keyId }, { session })
  const newest = latest === null ? [] : [{ _id: latest.job }]
  const [$gte, $lte] = runIdsOf(keyId)
  const isListed = latest?.runs !== undefined && latest.runs.at(-1) === latest.job
  const _id = isListed ? { $in: [keyId, ...latest.runs] } : { $gte, $lte }
  const filter = { _id, $or: [...newest, { state: { $in: UNFINISHED } }, { provisional: true }] }
  const found = await records.readAll(filter, [{ $unset: 'job.payload' }], { session, hint: '_id_' })
  const placeOf = (run: ReadOperation) =>
    run._id === latest?.job && isUnfinished(run) ? Number.MAX_SAFE_INTEGER : Number(run.job?.createdAt ?? 0)
  return found
    .filter((run) => isRunOf(run._id, keyId))
    .sort((one, other) => placeOf(one) - placeOf(other))
    .map((run) => run._id)
}

export async function unclaim(records: JobRecords, lease: Lease, { behind, dueInMs, reason }: RunWait): Promise<void> {
  const fence = Number(lease.fence)
  const isOtherEvent = { $or: [{ $ne: ['$$this.event', 'takenOver'] }, { $ne: ['$$this.fence', fence] }] }
  await records.update('letting a job wait', lease.id, ownedBy(lease), {
    ...jobFields({ fence: fence - 1, leaseUntil: null, behind, reason }),
    ...dueIn(dueInMs),
    'job.claims': { $subtract: ['$job.claims', 1] },
    'job.events': { $filter: { input: '$job.events', cond: isOtherEvent } },
    'job.eventCount': { $subtract: ['$job.eventCount', fence > 1 ? 1 : 0] },
  })
}
