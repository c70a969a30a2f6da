/** A store as the soak starts, kills and reads it. */
import type { LiveOnce } from '../../../src/index.ts'
import type { Facts } from '../check.ts'
import type { HotFacts } from '../check-hot.ts'
import type { KeptEffect, KeptFacts } from '../check-kept.ts'
import type { TicketFacts } from '../check-tickets.ts'

/** The final state, read without our adapters. Lists are oldest first, and instants are milliseconds. */
export interface Stored
  extends Pick<Facts, 'projected'>,
    Pick<KeptFacts, 'audit'>,
    Pick<TicketFacts, 'notes' | 'lostPrefetched'> {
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

export interface HotDocument {
  /** False if a transaction holds it, or the database is away. */
  isFree(): Promise<boolean>
  facts(): Promise<HotFacts>
}

export interface StoreServer {
  /** The processes get it as DATABASE_URL. */
  readonly url: string
  readonly once: Pick<LiveOnce<unknown>, 'admin' | 'define'>
  /** Only on MongoDB, where a transaction outlives its process. */
  readonly hot?: HotDocument
  /** Migrates, and makes the application's tables. */
  prepare(): Promise<void>
  /** The database's clock, milliseconds. */
  clock(): Promise<number>
  /** The job that kills its process. */
  deadly(): Promise<{ readonly state: string; readonly claims: number } | undefined>
  /**
   * Unfinished work: operations without an outcome, and messages that are not published, not applied, parked or quarantined.
   * The line of a stored operation begins with `operation ID`, and that of a stored message with `message`.
   */
  left(): Promise<readonly string[]>
  stored(): Promise<Stored>
  /** Each of these two returns its name for the history. */
  killPart(random: () => number): Promise<string>
  killAll(): Promise<string>
  /** Starts processes of the server again that have ended by themselves. */
  revive(): Promise<void>
  stop(): Promise<void>
}
