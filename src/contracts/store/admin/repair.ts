/**
 * Store contract, repairs: acts that refuse if they would achieve nothing, and undo.
 *
 * A store with this part keeps the former state in the transaction of each act that `UndoableAct` names. Undo compares and
 * restores atomically. It never takes back an outcome that any look-up has returned. (I1, I16)
 *
 * A provider sends its proof only once. So if a proof by provider key, or a late answer, gets `decided` because of an act,
 * undo leaves the call with that result. An actor's repeat of its own proof does not count. (I11)
 *
 * @module
 */

import type { Act, PartAct, VersionedAct } from '../admin-act.ts'
import type { ResolveAnswer } from '../job/job-store.ts'
import type { NewRecord } from '../operation/operation-store.ts'
import type { PurgeBatch, Purged } from '../purge.ts'

/** How long an act can be undone, and a discarded message is kept. */
export const UNDO_MS: number = 24 * 3_600_000

export type Box = 'outbox' | 'inbox'

/** Its subject is an id, or `ID/NAME` for `effect.resolve`, or the provider's key for `effect.account`. */
export type UndoableAct =
  | `operation.${'resolve' | 'redrive' | 'finish'}`
  | `effect.${'resolve' | 'account'}`
  | `${Box}.${'redrive' | 'discard'}`

/**
 * `undone`, or why nothing was changed:
 * - `notFound`: no such act in the last 24 hours, or it was final, or it is undone already.
 * - `busy`: another transaction holds the rows.
 * - `outcomeRead`: a caller may have got the outcome.
 * - `attempted`: a process has worked on the operation since.
 * - `changed`: a later act or proof has changed the operation.
 * - `callListed`: a call of the operation was listed as unaccounted.
 * - `relayed`: a relay may have published the message.
 * - `overtaken`: a relay may have published later messages of the key that the discarded one stopped.
 * - `consumed`: a consumer has taken the message.
 * - `forgotten`: the consumer no longer remembers that it has processed the message's id.
 */
export type UndoAnswer =
  | 'undone'
  | 'notFound'
  | 'busy'
  | 'outcomeRead'
  | 'attempted'
  | 'changed'
  | 'callListed'
  | 'relayed'
  | 'overtaken'
  | 'consumed'
  | 'forgotten'

/**
 * - `redriven`: a job is due. A request or `once.run` is no longer parked, and continues when its caller retries.
 * - `needsRetry`: a request or `once.run` that is not parked. Only its caller's retry continues it.
 * - `busy`: a process is working on it, or it is in `op.waitFor` or `op.sleep`.
 * - `alreadyDue`: the job only waits for a worker.
 */
export type RedriveAnswer = 'redriven' | 'notFound' | 'busy' | 'needsRetry' | 'alreadyDue'

/** Why a redriven message would not get any further. */
export type Futility = 'behind' | 'mismatch' | 'needsOverride'

export interface OperationResolving extends VersionedAct {
  /** Also if the operation has an open call. */
  readonly despiteCalls: boolean
  /** Without the possibility to undo it. */
  readonly final: boolean
}

export interface RepairStore {
  /** Like `JobStore.resolveOperation`. Returns `openCall` if a step `isOpenCall`. */
  resolveOperation(record: NewRecord, options: OperationResolving): Promise<ResolveAnswer>
  /** Like `JobStore.redrive`, unless `futileRedrive` has an answer. */
  redrive(id: string, act: VersionedAct): Promise<RedriveAnswer>
  /** The messages that would not get any further if all of `ids` were redriven. */
  futile(box: Box, ids: readonly string[]): Promise<ReadonlyMap<string, Futility>>
  /** Undoes the newest such act on `subject`. Audited. Without `by` it changes nothing, and only gives the answer. */
  undo(act: UndoableAct, subject: string, by?: PartAct): Promise<UndoAnswer>
  /** The operation, if an operator has resolved it and no look-up has made that final. Changes nothing. */
  provisional(id: string): Promise<Pick<NewRecord, 'scope' | 'state'> | undefined>
  /** Removes the kept copies of discarded messages, and returns their ids. Audited. */
  erase(box: Box, ids: readonly string[], act: Act): Promise<readonly string[]>
  /** Removes the former state of acts that are older than `graceMs`. */
  purge(batch: PurgeBatch): Promise<Purged>
}
