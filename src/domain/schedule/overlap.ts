/**
 * Overlap: the policy for a tick's job that is unfinished when the next tick is due. (SC52)
 *
 * A job that is parked, or that ../job/replace/superseded.ts keeps, continues alongside its successor (I11).
 *
 * @module
 */

import type { JobRecord } from '../../contracts/store/job/job-store.ts'
import type { EndAnswer } from '../act/end.ts'
import { endSuperseded, type OfKind, type Superseded } from '../job/replace/superseded.ts'
import type { Engine } from '../operation/engine.ts'
import { identify, type ScopeInput } from '../operation/identity.ts'
import { RETENTION_DEFAULT_MS } from '../retention/bounds.ts'

/**
 * - `beside`: both jobs run.
 * - `skip`: no job starts while the previous one is unfinished, unless that one waits for a person.
 * - `replace`: the previous job ends as rejected with `{ code: 'REPLACED', by }`, or is cancelled if it has made a call or
 *   has a compensation. The process that runs it gets LEASE_LOST and stores nothing more.
 */
export type Overlap = 'beside' | 'skip' | 'replace'

/** The older tick's job, while it is not finished. */
export async function earlierTick<Tx>(
  engine: Engine<Tx>,
  scope: ScopeInput,
  key: string,
): Promise<Superseded | undefined> {
  const job = await engine.store.jobs.find(identify(scope, key).id)
  return job && { job, steps: await engine.store.jobs.steps(job.id, { mayLeaveOut: true }) }
}

/** Only an operator or a webhook can make such a job continue. */
export function waitsForPerson({ state, dueInMs }: Pick<JobRecord, 'state' | 'dueInMs'>): boolean {
  return state === 'parked' || (state === 'unknown' && dueInMs === null)
}

/** Ends it in the transaction that starts its successor. */
export async function endEarlier<Tx>(
  engine: Engine<Tx>,
  tx: Tx,
  ofKind: OfKind | undefined,
  earlier: Superseded,
  by: string,
): Promise<EndAnswer> {
  if (earlier.job.state === 'parked') return 'kept'
  // A user's wrapper of a kind has no settings.
  const settings = ofKind ?? { retentionMs: RETENTION_DEFAULT_MS }
  return await endSuperseded(engine.store.jobs, settings, earlier, { by, mayFinish: false, tx })
}
