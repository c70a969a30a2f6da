/**
 * Job events: the attempts of defined kinds in the stream, by a worker or by `kind.run`.
 *
 * @module
 */

import type { JobRecord } from '../../../contracts/store/job/job-store.ts'
import { isOnceError } from '../../../shared/errors.ts'
import type { Activity } from '../../../shared/events/activity.ts'
import { reasonOf } from '../../../shared/events/reason.ts'
import { LeftToCaller } from '../../operation/stored-caller.ts'
import { isGivenBack } from './release-without-failure.ts'
import { Stopping } from './stopping.ts'

/** Ends an attempt that has left the job in `state`, without an outcome. */
export function endUnfinished(activity: Activity<'job'>, state: JobRecord['state'], error: unknown): void {
  const isStopped = isOnceError(error) && error.cause instanceof Stopping
  const reason = isStopped ? 'stopping' : reasonOf(error)
  if (state === 'parked') activity.end('parked', { reason })
  else if (state === 'unknown' || isOnceError(error, 'COMMIT_UNRESOLVED')) activity.end('unresolved', { reason })
  else if (isStopped || isGivenBack(error) || error instanceof LeftToCaller || isOnceError(error, 'SECRET_MISSING')) {
    activity.end('released', { reason })
  } else activity.end('failed', { reason })
}
