/**
 * Lineage: the times and links of an operation, which only its timeline reads. Instants are the store's.
 *
 * @module
 */

import type { Family } from '../job/family.ts'

export interface Lineage {
  readonly nowMs: number
  /** Of a transaction, the time of its record. Absent if it was not stored. */
  readonly createdAtMs?: number | undefined
  /** It is a job or an operation of `run`. */
  readonly isLeased: boolean
  readonly kind?: string | undefined
  /** As in `NewJob`. */
  readonly startedBy?: string | undefined
  readonly family?: Family | undefined
  /** As in `NewRecord`. */
  readonly links?: string | undefined
  readonly steps: readonly StepLineage[]
}

export interface StepLineage {
  readonly name: string
  /** When it was stored, which for an effect is before its first call. */
  readonly createdAtMs?: number | undefined
  readonly lastAttemptAtMs?: number | undefined
  /** The provider keys that were sent before the present one. */
  readonly formerKeys?: readonly string[] | undefined
  readonly links?: string | undefined
}

/** Both methods read by indexes alone. Optional: without them a timeline has one operation. */
export interface Lineages {
  /** Also of an expired record. */
  lineage?(id: string): Promise<Lineage | undefined>
  /** An operation with an id in this range, that has the UUID `linked` as `startedBy`, or in the links of its record or of a step. */
  linking?(linked: string, firstId: string, lastId: string): Promise<string | undefined>
}
