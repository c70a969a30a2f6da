/**
 * Explained groups: work that waits for a resume, a limit or a hold lacks no process, so it is not listed as a standstill.
 *
 * @module
 */

import type { Standstill, StandstillState } from '../../contracts/store/admin/inspector.ts'
import type { Store } from '../../contracts/store/store.ts'
import { isAmong } from './pauses.ts'
import { obstaclesIn, type WaitingJob, whyWaiting } from './why-waiting.ts'

/** A paused consumer keeps its claims, which looks like a handler that hangs. */
const WAITING: readonly StandstillState[] = ['no-worker', 'no-consumer', 'handler-hangs']

export async function explainedGroups(
  store: Store<unknown>,
  groups: readonly Standstill[],
  stillMs: number,
): Promise<Standstill[]> {
  const waiting = groups.filter(({ state }) => WAITING.includes(state))
  const slow = groups.filter(({ state }) => state === 'job-hangs')
  // The findings report pauses that cannot be read.
  const obstacles = waiting.length + slow.length === 0 ? undefined : await obstaclesIn(store).catch(() => undefined)
  if (obstacles === undefined) return []
  const lacksWorker = (job: WaitingJob) => whyWaiting(obstacles, job).cause === 'worker'
  const explained = waiting.filter(({ name = '', version = 0, consumer, oldestMs, first }) =>
    consumer === undefined
      ? !lacksWorker({ kind: name, version, overdueMs: oldestMs, scope: first.scope })
      : isAmong(obstacles.pauses, { part: 'consumer', name: consumer }),
  )
  if (obstacles.pauses.length + obstacles.limited.length === 0 || slow.length === 0) return explained
  // A slow job counts as hanging only while others wait for a worker.
  const isInTheWay = (await store.jobs.overdue()).some((job) => job.overdueMs >= stillMs && lacksWorker(job))
  return isInTheWay ? explained : [...explained, ...slow]
}
