/**
 * Idle sleep: the sleep of a worker that has been idle for a while. Such workers ask one question for all their kinds.
 *
 * Each still claims for itself, so it keeps its own slots.
 *
 * @module
 */

import type { ClaimableKind, JobStore } from '../../../contracts/store/job/job-store.ts'
import { SharedPoll } from '../../../shared/shared-poll.ts'
import type { Wake } from '../../../shared/wakeable-sleep.ts'
import type { Outage } from '../../outage/worker-or-schedule-outage.ts'
import type { IdlePoll } from './poll-interval.ts'

interface IdleWorker {
  readonly store: Pick<JobStore<unknown>, 'nextDueInMs'>
  readonly kinds: readonly ClaimableKind[]
  readonly pollMs: number
  readonly wake: Wake
  readonly outage: Outage
  /** The store has answered that no job is due. */
  readonly answered: () => Promise<void>
}

/** Sleeps until a job may be due before the next poll. @returns whether the worker was woken. */
export async function idleSleep(idle: IdlePoll, worker: IdleWorker): Promise<boolean> {
  const { store, kinds, pollMs, wake, outage } = worker
  const nextDueInMs = store.nextDueInMs?.bind(store)
  if (nextDueInMs === undefined) return await wake.sleep(idle.next())
  const shared = SharedPoll.of<typeof kinds>(store, pollMs, async (all) => {
    const inMs = await nextDueInMs(all.flat())
    return inMs === null || inMs > pollMs ? [] : all
  })
  for (;;) {
    const end = await shared.sleep(wake, idle.next(), kinds)
    if (end === 'notified') return true
    if (await outage.watched(end.isDue)) return false
    outage.answered()
    await worker.answered()
  }
}
