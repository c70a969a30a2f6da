/**
 * Overlap: the policy for a tick's job that is unfinished when the next tick is due. (SC52)
 *
 * A job that is parked, compensates or has an effect in doubt is never ended. It continues alongside its successor (I11).
 * With `whenReplaced: 'cancel'` an effect in doubt is settled and compensated instead.
 *
 * @module
 */

import type { JobRecord } from '../../contracts/store/job.ts'
import type { EndAnswer } from '../../contracts/store/job-replace.ts'
import { kinds } from '../job/kind.ts'
import { cancelOutdated, cancelsOutdated, replacedRecord } from '../job/outdated.ts'
import { COMPENSATING, isCompensating } from '../job/step/rejection-row.ts'
import type { Engine } from '../operation/engine.ts'
import { identify, type ScopeInput } from '../operation/identity.ts'

/**
 * - `beside`: both jobs run.
 * - `skip`: no job starts while the previous one is unfinished, unless that one waits for a person.
 * - `replace`: the previous job ends as rejected with `{ code: 'REPLACED', by }`. The process that runs it gets
 *   LEASE_LOST and stores nothing more.
 */
export type Overlap = 'beside' | 'skip' | 'replace'

/** The older tick's job, while it is not finished. */
export async function earlierTick<Tx>(
  engine: Engine<Tx>,
  scope: ScopeInput,
  key: string,
): Promise<JobRecord | undefined> {
  const job = await engine.store.jobs.find(identify(scope, key).id)
  return job !== undefined && isCompensating(await engine.store.jobs.steps(job.id))
    ? { ...job, reason: COMPENSATING }
    : job
}

/** Only an operator or a webhook can make such a job continue. */
export function waitsForPerson({ state, dueInMs }: Pick<JobRecord, 'state' | 'dueInMs'>): boolean {
  return state === 'parked' || (state === 'unknown' && dueInMs === null)
}

/** Ends it in the transaction that starts its successor. */
export async function endEarlier<Tx>(
  engine: Engine<Tx>,
  tx: Tx,
  kind: object,
  job: JobRecord,
  by: string,
): Promise<EndAnswer> {
  if (job.reason === COMPENSATING) return 'kept'
  const settings = kinds.get(kind)?.settings
  if (settings !== undefined && cancelsOutdated(settings)) return await cancelOutdated(engine, settings, job, tx)
  return await engine.store.jobs.endIn(tx, replacedRecord(job, by), by)
}
