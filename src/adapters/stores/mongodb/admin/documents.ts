/**
 * The documents of operators' functions.
 *
 * @module
 */

import type { UndoableAct } from '../../../../contracts/store/repair.ts'
import { type CollectionDeclaration, PREFIX } from '../schema/declaration.ts'

export const UNDO_FORMAT = 1
export const SECRET_FORMAT = 1
export const ROUTE_FORMAT = 1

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

/** The secret from which the names of operations in URLs are derived. */
export interface SecretDocument {
  readonly _id: 'reference'
  readonly format: number
  readonly value: Uint8Array
}

export const SECRETS: CollectionDeclaration<SecretDocument> = { name: `${PREFIX}secret`, indexes: [] }

/** The name under which a route keeps its operations. */
export interface RouteDocument {
  /** The route's identity. */
  readonly _id: string
  readonly format: number
  readonly name: string
}

export const ROUTES: CollectionDeclaration<RouteDocument> = { name: `${PREFIX}route`, indexes: [] }

export const ADMIN_COLLECTIONS: readonly CollectionDeclaration[] = [UNDO, SECRETS, ROUTES]

export function undoDocument<Former>(
  act: UndoableAct,
  subject: string,
  former: Former,
  at: Date,
  operation: string | null = null,
): UndoDocument<Former> {
  return { _id: crypto.randomUUID(), format: UNDO_FORMAT, act, subject, operation, at, former }
}
