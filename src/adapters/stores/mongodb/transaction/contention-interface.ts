/**
 * Contention interface: a guarded transaction among the others that want its documents. ../contention implements it.
 *
 * It only decides who waits for whom. Safety rests on the transaction alone.
 *
 * @module
 */

import type { ConflictFacts } from '../../../../domain/transaction/contention.ts'
import type { MongoSession } from '../driver-types.ts'
import type { Call } from './bound-collection.ts'

/** The work that a transaction is opened for. */
export interface Party {
  /** The same in each try of the work. */
  readonly id: string
  /** Scopes take turns in a queue. */
  readonly scope: string
  /** Under overload only a `request` is refused. */
  readonly line: 'request' | 'background'
  readonly limitMs: number
  /** Set if the work cannot run again. */
  readonly route?: string | undefined
  readonly watchCaller?: (() => () => boolean) | undefined
}

/** A call of the work, or one of the store. That has no collection, and `given` has a filter for the record that it writes. */
export type Sent = Omit<Call, 'apply'>

/** `final`: the journal lacks an earlier call, so a conflict ends the transaction. */
export type Sending = 'first' | 'replay' | 'final'

export interface Contender extends ConflictFacts {
  readonly party: Party
  /** Throws a `conflict`, like the driver, if another transaction has a document of the call. */
  send(call: Sent, sending: Sending, session: MongoSession, send: () => Promise<unknown>): Promise<unknown>
  /** The last call of a replay had another result, in these fields. */
  differed(fields: readonly string[]): void
  /** Waits for the documents of the last conflict. Call it after the rollback. */
  beforeRestart(): Promise<void>
  beforeCommit(session: MongoSession): Promise<unknown> | undefined
  /** The commit is being sent, so no wait can follow. The locks end with it, before the caller's next request can meet them. */
  committing(): void
  ended(end: 'committed' | 'conflict' | 'other'): void
}
