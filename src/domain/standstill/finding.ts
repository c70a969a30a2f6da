/**
 * Finding: a problem that no unfinished row shows.
 *
 * @module
 */

import type { StandstillPlace } from '../../contracts/store/admin/inspector.ts'
import type { Loss } from '../../contracts/store/admin/lost-commits.ts'
import type { Pause } from './pauses.ts'

/** docs/reference/cli.md explains each state. Later releases may add states. */
export type FindingState =
  | 'purge-overdue'
  | 'schedule-late'
  | 'schedule-shared'
  | 'ticks-missed'
  | 'no-handler'
  | 'work-hangs'
  | 'queue-unread'
  | 'queue-stalled'
  | 'queue-shared'
  | 'records-skipped'
  | 'dead-letters'
  | 'not-captured'
  | 'connector-stopped'
  | 'paused'
  | 'commits-lost'
  | 'server-check'

export type FindingSource = 'purge' | 'schedules' | 'processes' | 'pauses' | 'debezium' | 'losses'

export interface Finding {
  readonly of: StandstillPlace
  readonly state: FindingState
  /** The kind of rows, the schedule, a kind with its version, the part with its name, the queue, Debezium's slot, or the window of a loss. */
  readonly name: string
  /** Late schedules of this name, ticks, jobs or messages. Absent if it is not known. */
  readonly count?: number | undefined
  /** Milliseconds for which the oldest row, tick or handler has waited. */
  readonly oldestMs?: number | undefined
  /** Of the schedule; of the latest one if several are late. */
  readonly scope?: string | undefined
  /** Host and process id of the process that has reported it. */
  readonly process?: string | undefined
  /** Milliseconds since that report. */
  readonly reportedMs?: number | undefined
  /** With `ticks-missed`. The instants are in ISO 8601. `isCut`: there may be more than `count`. `isQueued`: they wait for the schedule. */
  readonly ticks?:
    | { readonly first: string; readonly last: string; readonly isCut: boolean; readonly isQueued: boolean }
    | undefined
  /** With `paused`. */
  readonly pause?: Pause | undefined
  /** With `commits-lost`. */
  readonly loss?: Loss | undefined
}
