/**
 * The kinds and versions that have a job with a due time.
 *
 * @module
 */

import type { JobQueue } from '../../../../../contracts/store/job-pages.ts'
import type { MongoDatabase } from '../../connection/database.ts'
import type { Document } from '../../driver.ts'
import { HAS_DUE_TIME, JOBS } from '../../job/documents.ts'

/** Jumps through the index from one to the next. */
export async function queuesOf(database: MongoDatabase): Promise<JobQueue[]> {
  const projection = { kind: '$job.kind', version: '$job.version' }
  const options = { hint: 'due', sort: { 'job.kind': 1, 'job.version': 1 }, projection }
  const next = (filter: Document) =>
    database.run('reading the kinds of jobs', () =>
      database.collection(JOBS).findOne<JobQueue>({ ...filter, ...HAS_DUE_TIME }, options),
    )
  const queues: JobQueue[] = []
  for (let found = await next({}); found !== null; ) {
    const { kind, version } = found
    queues.push({ kind, version })
    found =
      (await next({ 'job.kind': kind, 'job.version': { $gt: version } })) ?? (await next({ 'job.kind': { $gt: kind } }))
  }
  return queues
}
