/**
 * The documents of progress: one for each stream or schedule, and one for the subscriptions of listeners.
 *
 * @module
 */

import { BY_ID, type CollectionDeclaration, PREFIX } from '../schema/collection-declaration.ts'

export const PROGRESS_FORMAT = 1

export interface ProgressDocument {
  /** The id of the line. */
  readonly _id: string
  readonly format: number
  /** JSON list of the scope's parts. */
  readonly scope: string
  readonly name: string
  /** The fence: it grows by one with each advance. */
  readonly number: number
  /** JSON text. */
  readonly position: string
  readonly advancedAt: Date
}

export const PROGRESS: CollectionDeclaration<ProgressDocument> = {
  name: `${PREFIX}progress`,
  indexes: [{ name: 'scope', key: { scope: 1 } }],
  shardKey: BY_ID,
}
