/**
 * Collection declaration: a collection as its part needs it. `migrate` makes it, and `check` compares it with the database.
 *
 * @module
 */

import type { OptionalIndex } from '../../../../contracts/store/migration.ts'
import type { Document } from '../driver-types.ts'

/** Starts the name of every collection of this package. */
export const PREFIX = 'effectively_once.'

/**
 * `T` is the type of its documents. Two declarations with one name add up their indexes, so that a part can index the
 * collection of another.
 */
export interface CollectionDeclaration<T = unknown> {
  /** With `PREFIX`. */
  readonly name: string
  /** A changed index needs a new name. */
  readonly indexes: readonly IndexDeclaration[]
  /**
   * Behind mongos. Without it the collection stays on one shard. `_id` is unique only within a shard, so a collection
   * that decides by `_id` takes `BY_ID`. A unique index must start with the shard key.
   */
  readonly shardKey?: Readonly<Record<string, 1 | 'hashed'>> | undefined
  /** Set when the collection is made. */
  readonly validator?: Document | undefined
  /** Never set. */
  readonly document?: T
}

export interface IndexDeclaration {
  readonly name: string
  readonly key: Readonly<Record<string, 1 | -1>>
  readonly unique?: true
  readonly partialFilterExpression?: Document
  /** Built only if `migrate` is asked for it. */
  readonly optional?: OptionalIndex
}

export const BY_ID = { _id: 'hashed' } as const

/** Indexes the documents that have `field`. A sparse index would not do: the strict Stable API ignores it. */
export function wherePresent(name: string, field: string): IndexDeclaration {
  return { name, key: { [field]: 1 }, partialFilterExpression: { [field]: { $exists: true } } }
}

/** One declaration for each name. */
export function merged(declarations: readonly CollectionDeclaration[]): CollectionDeclaration[] {
  const byName = new Map<string, CollectionDeclaration>()
  for (const { name, indexes, shardKey, validator } of declarations) {
    const known = byName.get(name)
    byName.set(name, {
      name,
      indexes: [...(known?.indexes ?? []), ...indexes],
      shardKey: known?.shardKey ?? shardKey,
      validator: known?.validator ?? validator,
    })
  }
  return [...byName.values()]
}
