/**
 * Child counts: the children of a job by their end, for `kind.status`.
 *
 * A count reads every child. Counters in the parent would instead make all children wait for its row, so a large count is kept for a while.
 *
 * @module
 */

import type { Families } from '../../../contracts/store/job/family.ts'
import type { JobView } from '../../../contracts/store/job/job-view.ts'
import { detached } from '../../../shared/detach-async-context.ts'
import type { Engine } from '../../operation/engine.ts'
import type { ChildCounts } from './status-type.ts'

/** Fewer children are counted for each call. */
const KEPT_FROM = 1_000
/** Five seconds for 100,000 children. */
const KEPT_MS_PER_CHILD = 0.05

const kept = /* @__PURE__ */ new WeakMap<object, Map<string, Promise<ChildCounts>>>()

export async function childCounts<Tx>({ store }: Engine<Tx>, job: JobView): Promise<ChildCounts> {
  if (!job.mayHaveSteps) return { total: 0, succeeded: 0, rejected: 0, unfinished: 0 }
  const byJob = kept.getOrInsertComputed(store, () => new Map())
  // With the state, because a page stops polling at the outcome.
  const key = `${job.id} ${job.startedAtMs} ${job.state}`
  const forget = () => void byJob.delete(key)
  const shared = byJob.getOrInsertComputed(key, () => {
    const counting = count(store.jobs.families, job.id)
    counting.then(({ total }) => {
      if (total < KEPT_FROM) forget()
      else detached(() => setTimeout(forget, total * KEPT_MS_PER_CHILD).unref())
    }, forget)
    return counting
  })
  return { ...(await shared) }
}

async function count(families: Families, id: string): Promise<ChildCounts> {
  const { counts } = await families.relatives(id, 1)
  const { succeeded = 0, rejected = 0, cancelled = 0, refused = 0 } = counts
  const total = Object.values(counts).reduce((sum, one) => sum + one, 0)
  const ended = { succeeded, rejected: rejected + cancelled + refused }
  return { total, ...ended, unfinished: total - ended.succeeded - ended.rejected }
}
