/**
 * The documents of operators' functions.
 *
 * @module
 */

import type { UndoableAct } from '../../../../contracts/store/repair.ts'

export const UNDO_FORMAT = 1

/**
 * The state before an act, in the collection `undo`. The part that makes the act inserts it in the act's transaction, with
 * `undoDocument`. ./repairs.ts compares, restores and purges it.
 */
export interface UndoDocument<Former = unknown> {
  readonly _id: string
  readonly format: number
  readonly act: UndoableAct
  readonly subject: string
  /** The id of the operation, if the act changed one. Erasing the operation deletes the document. */
  readonly operation: string | null
  readonly at: Date
  /** The part's own type: the documents as they were, and the facts that show whether work has gone on since. */
  readonly former: Former
}

export function undoDocument<Former>(
  act: UndoableAct,
  subject: string,
  former: Former,
  at: Date,
  operation: string | null = null,
): UndoDocument<Former> {
  return { _id: crypto.randomUUID(), format: UNDO_FORMAT, act, subject, operation, at, former }
}
