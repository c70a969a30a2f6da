/**
 * Job pages: the reads of `once.admin.jobs`. They follow the indexes that workers and the purge need anyway, so browsing costs
 * a job nothing. The store filters nothing.
 *
 * @module
 */

import type { OperationRow, Position } from './finder.ts'

/** Sorts before the id of every job, so the first page comes after it. */
export const FIRST_ID = '00000000-0000-0000-0000-000000000000'

export interface JobQueue {
  readonly kind: string
  readonly version: number
}

/** A queue is ordered by due time, and stopped operations by creation. Finished ones begin with the last that a purge will take. */
export type JobRange = JobQueue | 'unknown' | 'parked' | 'finished'

/** `atMicros` is the time by which its range is ordered. */
export interface PagedJob extends Position, Pick<OperationRow, 'scope' | 'state'> {
  /** Null for an operation that is not a job. */
  readonly kind: string | null
  readonly version: number
  readonly failures: number
  readonly createdAtMs: number
  readonly isHeld: boolean
  readonly isExpired: boolean
  /** The `endName` of its wait (../job/signal.ts). */
  readonly waitsFor?: string | null | undefined
}

/** A payload may have megabytes. It begins with the key, which has 255 bytes at most before they are escaped. */
export const PAYLOAD_START_CHARS = 1_600

export interface JobPages {
  /** The queues that have a job, and the database's time. */
  queues(): Promise<{ readonly queues: readonly JobQueue[]; readonly nowMs: number }>
  page(range: JobRange, after: Position, limit: number): Promise<readonly PagedJob[]>
  /** By id. Null or empty if the payload is gone, or closed to this role. */
  payloadStarts(ids: readonly string[]): Promise<ReadonlyMap<string, string | null>>
}
