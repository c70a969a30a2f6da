/** The stores of the soak. Each has a file with its server and its stored data, and one with the application's statements. */
import type pg from 'pg'
import type { Once, Op } from '../../../src/index.ts'
import type { At, Charge, Charged } from '../../../test/support/scenes/charge.ts'
import type { Facts } from '../check.ts'
import type { KeptEffect, KeptFacts } from '../check-kept.ts'
import type { Note, TicketFacts } from '../check-tickets.ts'

/** The side of the processes. */
export interface Application<Tx = pg.PoolClient> {
  readonly once: Once<Tx>
  /** Stores an order, and counts it under one of the ordering keys. */
  order(
    tx: Tx,
    ref: string,
    payload: string,
  ): Promise<{ readonly id: string; readonly key: string; readonly n: number }>
  project(tx: Tx, message: { readonly key: string; readonly n: number; readonly id: string }): Promise<unknown>
  readonly note: (tx: Tx, note: Note) => Promise<void>
  chargeAndBook(op: Op<Tx>, at: At, charge: Charge): Promise<Charged>
}

/** The final state, read without our adapters. Lists are oldest first, and instants are milliseconds. */
export interface Stored
  extends Pick<Facts, 'projected'>,
    Pick<KeptFacts, 'audit'>,
    Pick<TicketFacts, 'notes' | 'lostAhead'> {
  readonly orders: readonly { readonly ref: string; readonly id: string }[]
  /** `isOfJob`: the outcome of a job names this booking. */
  readonly bookings: readonly { readonly ref: string; readonly charge: string; readonly isOfJob: boolean }[]
  readonly counters: Facts['projected']
  /** MongoDB has `createdAt` only for leased operations. */
  readonly outcomes: readonly {
    readonly id: string
    readonly scope: string
    readonly state: string
    /** JSON. */
    readonly outcome: string
    readonly createdAt: number | undefined
    readonly expiresAt: number
  }[]
  /** `id` is that of the operation. */
  readonly effects: readonly (Pick<KeptEffect, 'state' | 'settled'> & {
    readonly id: string
    readonly result: string | null
  })[]
  /** Ids of applied messages without a mark. */
  readonly unmarked: readonly string[]
}

export interface StoreServer {
  /** The processes get it as DATABASE_URL. */
  readonly url: string
  readonly once: Pick<Once<unknown>, 'admin' | 'define'>
  /** Migrates, and makes the application's tables. */
  prepare(): Promise<void>
  /** The database's clock, milliseconds. */
  clock(): Promise<number>
  /** The job that kills its process. */
  deadly(): Promise<{ readonly state: string; readonly claims: number } | undefined>
  /** Unfinished work: operations without an outcome, and messages that are not published, not applied, or set aside. */
  left(): Promise<readonly string[]>
  stored(): Promise<Stored>
  /** Each of these two returns its name for the history. */
  killPart(random: () => number): Promise<string>
  killAll(): Promise<string>
  /** Starts processes of the server again that have ended by themselves. */
  revive(): Promise<void>
  stop(): Promise<void>
}

interface StoreFile {
  startServer(): Promise<StoreServer>
}

export const STORES: ReadonlyMap<string, () => Promise<StoreFile>> = new Map<string, () => Promise<StoreFile>>([
  ['postgres', () => import('./postgres.ts')],
  ['mongodb', () => import('./mongodb.ts')],
])
