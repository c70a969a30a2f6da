/**
 * The type of `once` on a store that lacks parts: a call that needs a missing part does not compile.
 *
 * @module
 */

import type { Once } from './once.ts'

/** The members of the store, or of its operations, that a member of `once` needs. */
interface Needs {
  statement: 'statement'
  in: 'claimIn'
  run: 'jobs'
  define: 'jobs'
  worker: 'jobs'
  schedule: 'jobs' | 'progress'
  chunk: 'progress'
  checkpoint: 'progress'
  relay: 'outbox'
  consumer: 'inbox'
  inbox: 'inbox'
  listen: 'outbox' | 'inbox' | 'progress'
}

type Lacking<Has> = { [Member in keyof Needs]: Needs[Member] extends Has ? never : Member }[keyof Needs]

/**
 * `Once` for a store with the members `Has`. The other calls stay in the type with a `this` that no caller has, so the
 * compiler names the missing part, and framework adapters still take the object.
 */
export type OnceOn<Tx, Has> = [Lacking<Has>] extends [never]
  ? Once<Tx>
  : Omit<Once<Tx>, Lacking<Has>> & {
      readonly [Member in Lacking<Has>]: (
        this: `this store has no ${Exclude<Needs[Member], Has>}`,
        ...given: never[]
      ) => never
    }

/** Makes the compiler infer `Has` from the members of a store and of its operations. */
export type WithMembers<Has extends PropertyKey> = { readonly [Member in Has]?: unknown } & {
  readonly operations: { readonly [Member in Has]?: unknown }
}
