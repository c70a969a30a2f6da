/**
 * Claimed: an operation at the start of an attempt, and the ways in which that attempt can end.
 *
 * @module
 */

import type { JobRecord, NewJob } from '../../../contracts/store/job/job-store.ts'
import type { Attempt, OperationRecord } from '../../../contracts/store/operation/operation-store.ts'
import type { OnceError } from '../../../shared/errors.ts'
import type { Reporter } from '../../../shared/reporter.ts'
import type { HeldLease } from '../../lease/lease.ts'
import type { Subject } from '../../operation/warning-subject.ts'
import type { LeaseSettings } from '../options.ts'
import type { ClaimedRun } from '../step/event-ids.ts'
import type { Waiting } from '../step/suspend-for-wait.ts'

/** A claimed operation. */
export interface Claimed extends ClaimedRun {
  readonly attempt: Attempt
  /** Set if this claim has stored the operation. */
  readonly start?: NewJob | undefined
  /** Monotonic instant from before the statement that took the lease. */
  readonly startedMs: number
  /** Set if no caller gets the end of this attempt. Takes the failures that the worker's `onEvent` gets too. */
  readonly workerReporter?: Reporter
  /** Called when only an outcome of so many characters is left to store, and perhaps a call's result. They wait for a returned promise. */
  readonly onOutcome?: ((chars: number, hasCalled: boolean) => Promise<void> | undefined) | undefined
  readonly onBlocked?: HeldLease['onBlocked']
}

/** How an attempt ended. `released`: given back; `error` is thrown to its caller. */
export type Attempted =
  | {
      readonly kind: 'completed'
      readonly record: OperationRecord
      /**
       * The store could not take it yet (`saveLater`). Resolves with the record that is stored in the end; never
       * rejects.
       */
      readonly saving?: Promise<OperationRecord | undefined>
    }
  | {
      readonly kind: 'released'
      /** As in `Suspended`. */
      readonly atReceiver?: boolean
      readonly state: JobRecord['state']
      readonly reason: string
      readonly error: unknown
      readonly waiting?: Waiting | undefined
      /** The store has confirmed that the job is not due for so long, unless it gets a signal. */
      readonly restsMs?: number
    }
  /** Replaced by another owner, or its lease was over: nothing of the late work is stored. */
  | { readonly kind: 'lost'; readonly error: OnceError }

export function subjectOf({ lease, job, key }: Claimed, { eventName }: LeaseSettings): Subject {
  // Only the kind of a webhook is longer than its name in events: it ends with the scope.
  const hasScope = eventName !== undefined && job?.kind?.startsWith(`${eventName}.`) === true
  return { id: lease.id, kind: hasScope ? eventName : (job?.kind ?? null), key }
}
