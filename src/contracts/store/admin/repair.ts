/**
 * Store contract, repairs: the undo of acts on messages, and the states that all acts keep for their undo.
 *
 * A store with this part keeps the former state in the transaction of each act. Undo compares and restores atomically. (I16)
 *
 * @module
 */

import type { Act } from '../admin-act.ts'
import type { NewRecord } from '../operation/operation-store.ts'
import type { PurgeBatch, Purged } from '../purge.ts'

/** How long an act can be undone, and a discarded message is kept. */
export const UNDO_MS: number = 24 * 3_600_000

export type Box = 'outbox' | 'inbox'

/** Its subject is the id of the message. */
export type UndoableMessageAct = `${Box}.${'redrive' | 'discard'}`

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

/** Why a redriven message would not get any further. */
export type Futility = 'behind' | 'mismatch' | 'needsOverride'

export interface RepairStore {
  /** The messages that would not get any further if all of `ids` were redriven. */
  futile(box: Box, ids: readonly string[]): Promise<ReadonlyMap<string, Futility>>
  /** Undoes the newest such act on `subject`. Audited. Without `by` it changes nothing, and only gives the answer. */
  undo(act: UndoableMessageAct, subject: string, by?: Act): Promise<UndoAnswer>
  /** The operation, if an operator has resolved it and no look-up has made that final. Changes nothing. */
  provisional(id: string): Promise<Pick<NewRecord, 'scope' | 'state'> | undefined>
  /** Removes the kept copies of discarded messages, and returns their ids. Audited. */
  erase(box: Box, ids: readonly string[], act: Act): Promise<readonly string[]>
  /** Removes the former state of acts that are older than `graceMs`. */
  purge(batch: PurgeBatch): Promise<Purged>
}
