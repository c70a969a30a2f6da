/**
 * Undo documents: one document for each act of an operator that can be taken back.
 *
 * @module
 */

import type { UndoableMessageAct } from '../../../../contracts/store/admin/repair.ts'
import type { UndoableJobAct } from '../../../../contracts/store/job/job-view.ts'
import { type CollectionDeclaration, PREFIX } from './collection-declaration.ts'

export const UNDO_FORMAT = 1

/**
 * The state before an act. The part that makes the act inserts it in the act's transaction, with
 * `undoDocument`. ../admin/repair compares, restores and purges it.
 */
export interface UndoDocument<Former = unknown> {
  readonly _id: string
  readonly format: number
  readonly act: UndoableJobAct | UndoableMessageAct
  readonly subject: string
  /** The id of the operation, if the act changed one. Erasing the operation deletes the document. */
  readonly operation: string | null
  readonly at: Date
  /**
   * The part's own type: the documents as they were, and the facts that show whether work has gone on since. An erasure sets it
   * to null if the act can never be undone.
   */
  readonly former: Former
}

export const UNDO: CollectionDeclaration<UndoDocument> = {
  name: `${PREFIX}undo`,
  indexes: [
    { name: 'subject', key: { subject: 1, act: 1, at: 1 } },
    { name: 'operation', key: { operation: 1 } },
    { name: 'purge', key: { at: 1 } },
  ],
}

export function undoDocument<Former>(
  act: UndoableJobAct | UndoableMessageAct,
  subject: string,
  former: Former,
  at: Date,
  operation: string | null = null,
): UndoDocument<Former> {
  return { _id: crypto.randomUUID(), format: UNDO_FORMAT, act, subject, operation, at, former }
}
