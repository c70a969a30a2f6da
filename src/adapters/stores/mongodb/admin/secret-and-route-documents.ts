/**
 * The documents that processes agree on.
 *
 * @module
 */

import { type CollectionDeclaration, PREFIX } from '../schema/collection-declaration.ts'
import { UNDO } from '../schema/undo-documents.ts'

export const SECRET_FORMAT = 1
export const ROUTE_FORMAT = 1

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
