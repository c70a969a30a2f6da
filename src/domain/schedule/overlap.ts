/**
 * Overlap: what becomes of a tick's job that is still there when the next tick is due. (SC52)
 *
 * Nothing is ended about which somebody would have to ask: a job that is parked, or one of whose effects may have
 * happened, goes on beside its successor (I11).
 *
 * @module
 */

import type { JobRecord } from '../../contracts/store/job.ts'
import type { EndAnswer } from '../../contracts/store/job-replace.ts'
import { replacedRecord } from '../job/outdated.ts'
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
  return await engine.store.jobs.find(identify(scope, key).id)
}

/** Nothing but an act of a person, or a webhook, makes it go on. */
export function waitsForPerson({ state, dueInMs }: Pick<JobRecord, 'state' | 'dueInMs'>): boolean {
  return state === 'parked' || (state === 'unknown' && dueInMs === null)
}

/** Ends it in the transaction that starts its successor. */
export async function endEarlier<Tx>(engine: Engine<Tx>, tx: Tx, job: JobRecord, by: string): Promise<EndAnswer> {
  return await engine.store.jobs.endIn(tx, replacedRecord(job, by), by)
}
