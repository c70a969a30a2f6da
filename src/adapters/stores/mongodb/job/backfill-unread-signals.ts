/**
 * Backfill unread signals: `migrate` lists the signals of jobs that release 0.3.0 has ended without a look at them.
 * Such a job is found by its count of signals, which later releases remove at every ending.
 *
 * @module
 */

import type { MongoDatabase } from '../connection/call-runner.ts'
import { JobRecords } from './document-access.ts'
import { ENDED_WITH_SIGNALS, JOBS } from './documents.ts'
import type { ReadJob } from './rows.ts'
import { listLeft } from './uncompensated-steps.ts'

const DOING = 'listing unread signals'

export async function backfillUnreadSignals(database: MongoDatabase): Promise<void> {
  const records = new JobRecords(database)
  const jobs = database.collection(JOBS)
  const ended = await database.run(DOING, () => jobs.find(ENDED_WITH_SIGNALS, { projection: { _id: 1 } }).toArray())
  for (const { _id } of ended) {
    await database.transaction(DOING, async (session) => {
      const [found] = await records.readAll({ _id, ...ENDED_WITH_SIGNALS }, [], { session })
      if (found === undefined) return
      await records.updateIn(session, _id, await listLeft(database, session, found as ReadJob, 'signal'))
    })
  }
}
