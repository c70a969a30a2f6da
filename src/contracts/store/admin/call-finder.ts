/**
 * Call finder: calls by the hashes of ../../../domain/stored/call-hashes.ts. No method returns a call whose data any release has erased.
 *
 * @module
 */

import type { StepState } from '../job/step-state.ts'
import type { Finder } from './finder.ts'

/** `facts` are hashed by their reference, and a `result` by its id. */
export type HashedPart = 'facts' | 'result'

/** Its operation may have expired. */
export interface CallRow {
  readonly operation: string
  readonly effect: string
  readonly state: StepState
  readonly providerKey: string
  /** Of the last attempt. */
  readonly atMs: number
  /** The part that was asked for, as it is stored. */
  readonly text: string
}

/** Each method throws SCHEMA_MISSING if the role may not read its columns. */
export interface CallFinder extends Pick<Finder, 'operations'> {
  /** Of one hash, the newest first. */
  withHashes(part: HashedPart, hashes: readonly number[], limit: number): Promise<readonly CallRow[]>
  /** The calls of these operations that have facts. */
  withFacts(ids: readonly string[], limit: number): Promise<readonly CallRow[]>
  /** The lowest stored hash that is at least `first`. */
  nextHash(part: HashedPart, first: number): Promise<number | undefined>
  /** When the newest call began that has this part without its hash. */
  unhashedAtMs(part: HashedPart): Promise<number | undefined>
  /**
   * The ids of operations with a call and such a scope, among the `rows` that expire last and as many unfinished ones. Calls
   * without facts may be left out.
   */
  recentCallers(scopeStart: string, rows: number): Promise<readonly string[]>
}
