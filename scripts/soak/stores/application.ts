/** A store as the processes of the soak use it. */
import type pg from 'pg'
import type { LiveOnce, LiveOp } from '../../../src/index.ts'
import type { At, Charge, Charged } from '../../../test/support/scenes/charge.ts'

/** A row that a ticket's step or the listener has written in its transaction. */
export interface Note {
  /** Of a ticket, or the ordering key of an event. */
  readonly key: string
  readonly seat?: 'taken' | 'freed'
  /** The size of the batch that has taken the seat of a tour. */
  readonly among?: number
  /** `among`: the size of its batch. */
  readonly event?: { readonly n: number; readonly attempt: number; readonly among: number }
}

/** @param whileHolding - Awaited after each write to the hot document, if the store has one. */
export type ApplicationAt<Tx = pg.PoolClient> = (
  url: string,
  role: string,
  whileHolding: () => Promise<void>,
) => Application<Tx>

export interface Application<Tx = pg.PoolClient> {
  readonly once: LiveOnce<Tx>
  /** Stores an order, and counts it under one of the ordering keys. */
  order(
    tx: Tx,
    ref: string,
    payload: string,
  ): Promise<{ readonly id: string; readonly key: string; readonly n: number }>
  project(tx: Tx, message: { readonly key: string; readonly n: number; readonly id: string }): Promise<unknown>
  readonly note: (tx: Tx, note: Note) => Promise<void>
  chargeAndBook(op: LiveOp<Tx>, at: At, charge: Charge): Promise<Charged>
}
