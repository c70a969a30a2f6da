/**
 * Due backlog: the due jobs that workers, or the limit or provider of a whole kind, keep waiting. An operator can help those.
 * The trouble of one scope is its tenant's.
 *
 * @module
 */

import type { Backlog } from '../../contracts/store/admin/inspector.ts'
import type { KindControls } from '../../contracts/store/job/limits.ts'
import { controlName } from '../../contracts/store/rules/job-limits.ts'
import type { Store } from '../../contracts/store/store.ts'
import { obstaclesIn, type WaitingJob, whyWaiting } from '../../domain/standstill/why-waiting.ts'

/** After `countMax` jobs of a kind that are left out, it sees only a sample of the other scopes. */
export async function dueBacklog(store: Store<unknown>, controls: KindControls, countMax: number): Promise<Backlog> {
  const obstacles = await obstaclesIn(store)
  const isOurs = (job: WaitingJob) => {
    const why = whyWaiting(obstacles, job)
    return why.cause !== 'paused' && why.cause !== 'older-run' && !('scope' in why && why.scope !== undefined)
  }
  let [oldestMs, count] = [0, 0]
  for (const queue of (await store.jobs.overdue()).filter(isOurs)) {
    const oldest = await controls.due(queue, countMax)
    let ours = oldest.filter((job) => isOurs({ ...queue, ...job }))
    if (ours.length === 0 && oldest.length === countMax) {
      const held = [...(obstacles.held.get(controlName(queue.kind))?.keys() ?? [])].filter((scope) => scope !== null)
      ours = (await controls.due(queue, countMax, held)).filter((job) => isOurs({ ...queue, ...job }))
    }
    oldestMs = Math.max(oldestMs, ...ours.map(({ overdueMs }) => Math.round(overdueMs)))
    count += ours.length
  }
  return { oldestMs, count: Math.min(count, countMax) }
}
