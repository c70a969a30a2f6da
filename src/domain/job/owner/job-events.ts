/**
 * Job events: the attempts of defined kinds in the stream, by a worker or by `kind.run`.
 *
 * @module
 */

import { isOnceError } from '../../../shared/errors.ts'
import { type Activity, during } from '../../../shared/events/activity-span.ts'
import { reasonOf } from '../../../shared/events/error-code.ts'
import { carriersOfTrace } from '../../../shared/events/stored-trace.ts'
import { isGivenBack } from '../../lease/release-without-failure.ts'
import type { Engine } from '../../operation/engine.ts'
import { LeftToCaller } from '../../operation/unfinished-request-data.ts'
import type { LeaseSettings } from '../options.ts'
import type { Attempted, Claimed } from './claimed.ts'
import { followsEndedLease } from './detect-takeover.ts'
import { attemptNumber } from './failure-count.ts'
import { Stopping } from './lease-release-errors.ts'

/** Reports the attempt of a defined kind as an event and a span, if the application has subscribed to events. */
export async function reportingAttempt<Tx>(
  { store, reporter }: Engine<Tx>,
  claimed: Claimed,
  { eventName: kind }: LeaseSettings,
  run: () => Promise<Attempted>,
): Promise<Attempted> {
  if (kind === undefined || !reporter.events.isHeard) return await run()
  const { attempt, job, lease, key } = claimed
  const facts = {
    id: lease.id,
    attempt: attemptNumber(job, lease),
    ...(reporter.events.identifies && {
      identity: { key: key || undefined, scope: JSON.parse(attempt.scope) as string[] },
    }),
  }
  if (lease.fence > 1n && (await followsEndedLease(store.jobs, claimed))) {
    reporter.events.emit('job.takenOver', kind, facts)
  }
  const activity = reporter.events.begin('job', kind, facts, carriersOfTrace(job?.trace))
  try {
    const ended = await during(activity, run)
    if (ended.kind === 'completed') activity?.end(ended.record.state === 'rejected' ? 'rejected' : 'succeeded')
    else if (ended.kind === 'lost') activity?.end('leaseLost')
    else if (ended.waiting !== undefined) activity?.end('waiting', ended.waiting.facts)
    else if (activity !== undefined) endUnfinished(activity, ended)
    return ended
  } catch (error) {
    activity?.end('failed', { reason: 'unreported' })
    throw error
  }
}

/** Ends an attempt that has left the job in `state`, without an outcome. */
function endUnfinished(activity: Activity<'job'>, ended: Attempted & { kind: 'released' }): void {
  const { state, error, atReceiver } = ended
  const isStopped = isOnceError(error) && error.cause instanceof Stopping
  const reason = isStopped ? 'stopping' : reasonOf(error)
  const failure = { reason, ...(atReceiver && { atReceiver }) }
  if (state === 'parked') activity.end('parked', failure)
  else if (state === 'unknown' || isOnceError(error, 'COMMIT_UNRESOLVED')) activity.end('unresolved', { reason })
  else if (isStopped || isGivenBack(error) || error instanceof LeftToCaller || isOnceError(error, 'SECRET_MISSING')) {
    activity.end('released', { reason })
  } else activity.end('failed', failure)
}
