/**
 * Store contract, the schedules of `kind.schedule`. The store reads and writes their rows, and src/domain/schedule decides.
 *
 * @module
 */

/** The members that change when a schedule moves on. */
export interface ScheduleState {
  readonly id: string
  /** A UUID that is new with each write. */
  readonly token: string
  /** JSON text without data of users. */
  readonly position: string
  /** When a worker has to look at it next, milliseconds since 1970. */
  readonly dueAtMs: number
  /** It has missed ticks, or cannot start its job. */
  readonly isListed: boolean
}

export interface ScheduleRow extends ScheduleState {
  readonly kind: string
  /** That of its jobs, as JSON text. */
  readonly scope: string
  readonly key: string
  /** As in the row of a job. Empty in a page without `withPayload`. */
  readonly payload: string
}

export interface ScheduleMove extends ScheduleState {
  /** The token of the row that was read. */
  readonly from: string
  /** Default: the payload stays. */
  readonly payload?: string | undefined
}

export interface ScheduleSelection {
  readonly id?: string | undefined
  readonly kind?: string | undefined
  /** The JSON text of the scope begins with this, which ends with the closing quote of a part. */
  readonly scopeStart?: string | undefined
  /** Only the listed ones, and those that are due by this time. */
  readonly listedOrDueByMs?: number | undefined
}

export interface SchedulePage extends ScheduleSelection {
  readonly after?: Pick<ScheduleRow, 'scope' | 'id'> | undefined
  readonly limit: number
  readonly withPayload?: boolean | undefined
}

export interface ScheduleRows<Row = ScheduleRow> {
  readonly rows: readonly Row[]
  /** The store's clock, milliseconds since 1970. It may be NaN if there are no rows. */
  readonly nowMs: number
}

/** `due` ends after this many bytes of payloads, but returns at least one row. */
export const DUE_BYTES_MAX = 8_388_608

export interface ScheduleStore<Tx> {
  /** For each kind with schedules, the earliest `dueAtMs`. Its cost does not depend on the number of schedules. */
  firstDue(): Promise<ScheduleRows<Pick<ScheduleRow, 'kind' | 'dueAtMs'>>>
  /** The due rows of a kind, oldest first. It may leave out those that a transaction is changing. */
  due(kind: string, limit: number): Promise<ScheduleRows>
  /** Reads only the columns that a read-only role may see. */
  listed(limit: number): Promise<readonly Pick<ScheduleRow, 'kind' | 'position'>[]>
  /** In the order of scope and id. */
  page(page: SchedulePage, tx?: Tx): Promise<readonly ScheduleRow[]>
  /** Reads a row for `putIn`, so that no other write of it commits in between. `nowMs` is set even without a row. */
  lockIn(tx: Tx, id: string): Promise<ScheduleRows>
  putIn(tx: Tx, row: ScheduleRow): Promise<void>
  /** Writes the rows that still have their token `from`, and returns their ids. It may leave out those that a transaction is changing. */
  moveIn(tx: Tx, moves: readonly ScheduleMove[]): Promise<readonly string[]>
  /** @returns the number of rows that existed. */
  removeIn(tx: Tx, ids: readonly string[]): Promise<number>
}
