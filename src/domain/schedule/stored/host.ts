/**
 * The types that the files of stored schedules share.
 *
 * @module
 */

import type { ScheduleRow } from '../../../contracts/store/schedule-rows.ts'
import type { DefinedKind } from '../../job/kind.ts'
import type { Engine } from '../../operation/engine.ts'
import type { WorkInTransaction } from '../../transaction/current-work.ts'

export interface ScheduleHost<Tx> {
  readonly engine: Engine<Tx>
  readonly kind: DefinedKind<Tx>
}

export type ScheduleName = Pick<ScheduleRow, 'id' | 'scope' | 'key'>

/** A call of the application. */
export interface Call {
  /** The guarded transaction that it joins. */
  readonly work: WorkInTransaction | undefined
  /** Resolves when the call may send a statement. */
  readonly turn: () => Promise<unknown>
}
