/**
 * Perform: the shell of every act. The store reads, the act's function decides, and the store writes.
 *
 * @module
 */

import type { Act, VersionedAct } from '../../contracts/store/admin-act.ts'
import type { AuditEntry, Changing, Decision } from '../../contracts/store/job/job-changes.ts'
import type { JobQuery, View } from '../../contracts/store/job/job-view.ts'
import { whenSettled } from '../claim/prefetch.ts'

export interface Performing<Tx> extends Pick<VersionedAct, 'ifVersion'> {
  /** Only answers. */
  readonly dryRun?: boolean | undefined
  /** The caller's own transaction. */
  readonly tx?: Tx | undefined
}

/** `busy`: nothing was changed, because of another transaction, or because the job has another version than `ifVersion`. */
export function perform<Answer, Tx>(
  jobs: Changing<Tx>,
  query: JobQuery,
  decide: (view: View) => Decision<Answer>,
  { ifVersion, dryRun, tx }: Performing<Tx> = {},
): Promise<Answer | 'busy'> {
  const checked = (view: View): Decision<Answer | 'busy'> => {
    if (ifVersion !== undefined && ifVersion !== view.version) return { answer: 'busy' }
    return dryRun === true ? { answer: decide(view).answer } : decide(view)
  }
  return jobs.change({ ...query, dryRun, withVersion: ifVersion !== undefined }, checked, tx)
}

/** For an act that depends on whether the job has begun. It waits until the worker has settled a prefetched job. */
export function performSettled<Answer, Tx>(
  jobs: Changing<Tx>,
  query: JobQuery,
  decide: (view: View) => Decision<Answer>,
  how: Performing<Tx>,
): Promise<Answer | 'busy'> {
  return whenSettled<Answer | 'busy'>((waits) => {
    const unlessPrefetched = (view: View): Decision<Answer | 'prefetched'> =>
      waits && view.jobs.some(({ isPrefetched }) => isPrefetched) ? { answer: 'prefetched' } : decide(view)
    return perform(jobs, query, unlessPrefetched, how)
  })
}

/** Only an act with an actor is audited. */
export function audited(by: Act | undefined, act: string, subject: string, detail: object = {}): AuditEntry[] {
  return by === undefined ? [] : [{ act, subject, actor: by.actor, reason: by.reason, detail: JSON.stringify(detail) }]
}

/** For the detail of an act's audit entry. */
export function overrideOf({ override }: Act & { readonly override?: boolean | undefined }): object {
  return override === true ? { override } : {}
}
