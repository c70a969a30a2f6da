/** A database whose primary the soak replaces. Its data is read without our adapters. */
import type { Fault } from './faults.ts'
import type { Mark } from './work.ts'

/** The stored step of a call. */
export interface CallRecord {
  readonly operationId: string
  readonly reference: string
  readonly attempts: number
}

/** What the old primary had committed, and the new one lacked when it took over. */
export interface Loss {
  /** False if the standby lagged, also without a row below: a lease is a commit too. */
  readonly isNone: boolean
  readonly marks: readonly Mark[]
  readonly calls: readonly CallRecord[]
  /** The ids of those operations of `calls` of which nothing is left. */
  readonly operations: readonly string[]
  /** How many jobs had a claim that was lost, or held a lease. */
  readonly jobsRun: number
}

export const NO_LOSS: Loss = { isNone: true, marks: [], calls: [], operations: [], jobsRun: 0 }

export interface Replacing {
  /** Resolves after the load has gone on for the fault's `lagMs`. */
  readonly lagging: () => Promise<void>
  /** Ends the processes before a restore. */
  readonly stopProcesses: () => Promise<void>
}

export interface Cluster {
  /** It has no restores and no restarts. */
  readonly onlyPromotes: boolean
  /** Between two operations of a caller. A backlog would hide how long a recovery takes. */
  readonly restMs: number
  /** The processes get it as DATABASE_URL. */
  readonly url: string
  /** Resolves when the new primary takes writes at the same address. */
  replace(fault: Fault, replacing: Replacing): Promise<Loss>
  /** Brings the old primary back as a secondary, and returns a remark for the run's line. */
  rejoin?(): Promise<string>
  /** The starts of the certain losses that the database lists, in milliseconds since 1970. */
  listedFrom?(): Promise<readonly number[]>
  /** @param since - Milliseconds since 1970. */
  marks(since: number): Promise<readonly Mark[]>
  /** The references of the open calls of jobs that are `unknown`, and that no worker will take again. */
  unknownCalls(): Promise<readonly string[]>
  /** Other operations without an outcome, and messages that are not published, not applied, parked or quarantined. */
  left(): Promise<readonly string[]>
  stop(): Promise<void>
}
