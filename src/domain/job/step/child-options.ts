/**
 * The arguments of `op.startChildren`, and the outcomes that a parent reads.
 *
 * @module
 */

import type { Rejected } from '../../operation/rejected.ts'
import type { LiveWorkContext } from '../../transaction/context.ts'
import type { JobName } from '../naming/naming.ts'

/**
 * How a job has ended. `isUnavailable`: its value or rejection was erased, or was too large to store. A cancelled job has the
 * rejection `{ code: 'CANCELLED' }`, and one that an operator has resolved as not applied `{ code: 'NOT_APPLIED' }`.
 */
export type JobOutcome<Result> =
  | {
      readonly state: 'succeeded'
      readonly value: Exclude<Result, Rejected<unknown>>
      readonly rejection?: undefined
      readonly isUnavailable?: undefined
    }
  | {
      readonly state: 'rejected'
      readonly value?: undefined
      readonly rejection: unknown
      readonly isUnavailable?: undefined
    }
  | {
      readonly state: 'succeeded' | 'rejected'
      readonly value?: undefined
      readonly rejection?: undefined
      readonly isUnavailable: true
    }

/** A kind from `once.define`. */
export interface ChildKind<Payload, Result> {
  job(payload: Payload): JobName
  outcomes(jobs: readonly JobName[]): Promise<JobOutcome<Result>[] | undefined>
}

/** What becomes of the children that have succeeded, if their parent is cancelled or rejected. Default: the parent is listed. */
export interface ChildOptions<Tx, Payload, Result> {
  /** Called once for each of them, in a transaction that several share. */
  readonly undo?:
    | ((context: ChildUndoContext<Tx>, value: Exclude<Result, Rejected<unknown>>, payload: Payload) => unknown)
    | undefined
  /** They need no undo, as a sent e-mail has none. */
  readonly mayStay?: boolean | undefined
}

/** It has no `downstreamKey`, because all children would get the same one. */
export type ChildUndoContext<Tx> = Omit<LiveWorkContext<Tx>, 'downstreamKey'>
