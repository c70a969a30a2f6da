/**
 * Backfill unread signals: release 0.3.0 ends a job without a look at its signals, and MongoDB has no trigger that could list them.
 * Such a job is found by its count of signals, which this release removes at every ending.
 *
 * @module
 */

import type { MongoDatabase } from '../connection/call-runner.ts'
import { JobRecords } from './document-access.ts'
import { ENDED_WITH_SIGNALS, JOBS } from './documents.ts'
import type { ReadJob } from './rows.ts'
import { listLeft } from './uncompensated-steps.ts'

const DOING = 'listing unread signals'

/** Lists them, and returns the jobs that remain, for example because this database user may only read. */
export async function listUnlistedSignals(database: MongoDatabase): Promise<string[]> {
  const records = new JobRecords(database)
  const jobs = database.collection(JOBS)
  const ended = await database.run(DOING, () => jobs.find(ENDED_WITH_SIGNALS, { projection: { _id: 1 } }).toArray())
  const ids = ended.map(({ _id }) => _id)
  for (const [index, _id] of ids.entries()) {
    try {
      await database.transaction(DOING, async (session) => {
        const [found] = await records.readAll({ _id, ...ENDED_WITH_SIGNALS }, [], { session })
        if (found === undefined) return
        await records.updateIn(session, _id, await listLeft(database, session, found as ReadJob, 'signal'))
      })
    } catch {
      return ids.slice(index)
    }
  }
  return []
}
