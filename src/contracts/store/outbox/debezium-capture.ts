/**
 * Store contract, capture: whether Debezium gets the outbox's inserts, and the messages that were kept while it did not.
 *
 * @module
 */

/** Debezium's replication slot, as the options of a process declare it. */
export interface Slot {
  readonly name: string | undefined
  /** This server cannot see it. */
  readonly isOnStandby: boolean
}

export interface CaptureState {
  /** Absent if no message is kept. */
  readonly kept?: { readonly count: number; readonly oldestMs: number } | undefined
  /** Noted slots whose connector has stopped, and the milliseconds since a process has last seen them move. */
  readonly stopped: readonly { readonly name: string; readonly stillMs: number }[]
}

/** @internal */
export interface CaptureStore {
  /** As `OutboxStore.captureGap`. */
  gap(slot: Slot): Promise<string | undefined>
  /**
   * Inserts the first kept messages into the outbox again, in order and with their ids, and removes their copies in the same
   * transaction. Does nothing during a gap.
   *
   * @returns Their number.
   * @throws {OnceError} WRONG_ENVIRONMENT in a copy of the database.
   */
  insertKept(slot: Slot): Promise<number>
  /** Stores the slot's position, so that `state` can judge it in any process. */
  note(slot: Slot, hasAdded: boolean): Promise<void>
  /** Counts at most `countMax` messages. */
  state(countMax: number): Promise<CaptureState>
}
