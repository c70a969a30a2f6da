/**
 * Family: the work that has caused a job, and the children of `op.startChildren`.
 *
 * Only `parent` has an index, and only operators' reads use it. Cancel and purge go from a child to its parent, by the parent's id.
 *
 * @module
 */

import type { OperationRecord } from '../operation/operation-store.ts'
import type { RowWrite } from './job-changes.ts'

/** A redrive's run gets that of its job. A replacement changes only `causes`. */
export interface Family {
  /** Marks of the work that has led to the job, separated by spaces (../../../domain/stored/causes.ts). */
  readonly causes: string
  /**
   * The parent of a child, the payer of a refund, or the job whose step has started it outside a transaction. If it is not the
   * starter, the store appends its `causes`.
   */
  readonly parent?: string | undefined
  /** Only of a child: `startedAtMs` of its parent. An operation with that id which was started later is not its parent. */
  readonly parentStartMs?: number | undefined
}

/** An operation in any state, also if it has expired. */
export interface Member {
  readonly id: string
  readonly scope: string
  readonly isFinished: boolean
  readonly isCancelled: boolean
  readonly isDue: boolean
  /** It is listed as refused. */
  readonly isRefused: boolean
  readonly startedAtMs: number
  readonly startedBy?: string | undefined
  readonly family?: Family | undefined
  /** The run that a redrive has started for it. */
  readonly rerun?: string | undefined
  /** Set if it is past its retention, so that no look-up returns it. */
  readonly expired?: Ended | undefined
}

export type Ended = Pick<OperationRecord, 'id' | 'state' | 'notApplied' | 'outcome' | 'outcomeVersion'>

/** `processing` includes the jobs that wait. `refused`: rejected by a provider, and listed. Later releases may add states. */
export type ChildState = 'succeeded' | 'rejected' | 'cancelled' | 'processing' | 'refused' | 'unknown' | 'parked'

/** A job that names an operation as its `parent`. A redriven one is left out, because its new run names it too. */
export interface Relative {
  readonly id: string
  readonly kind: string
  readonly state: ChildState
  readonly isChild: boolean
}

export interface Relatives {
  /** The number of children in each state that occurs. */
  readonly counts: Readonly<Partial<Record<ChildState, number>>>
  /** The oldest ones, up to the limit for each state, and for children and others apart. */
  readonly first: readonly Relative[]
}

/** The jobs among which a child waits. */
export interface Queue {
  readonly kind: string
  readonly version: number
  readonly headStartMs: number
}

/** The store keeps `family`, and its purge spares the children of an unfinished parent. */
export interface Families {
  /** Leaves out the ids that have no row. */
  members(ids: readonly string[]): Promise<readonly Member[]>
  /** By the id of its key, the newest run that `latest` or a redrive has added. Leaves out the other keys. That run may be gone. */
  latestRuns(ids: readonly string[]): Promise<ReadonlyMap<string, string>>
  /** If the parent is due and not locked, it becomes due just before the first job of this queue. */
  moveAhead(parent: string, queue: Queue): Promise<void>
  /**
   * Carries out the writes on those of `ids` that are children of `parent`, wait for their first claim, and have neither a step nor
   * `compensatesEarly`. It may leave any of them out. This ends thousands of children in one statement.
   */
  changeUnstarted(parent: string, ids: readonly string[], writes: readonly RowWrite[]): Promise<void>
  relatives(parent: string, limit: number): Promise<Relatives>
}
