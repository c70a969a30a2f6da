/**
 * Finder: the searches of operators. Each reads by an index, or at most a given number of rows.
 *
 * Operations and marks have hashes as ids. So the first rows by id are a random sample, whose names can be hashed with a key.
 *
 * @module
 */

/** `unsendable` is the quarantine of the outbox, and `published` its history. */
export type OutboxPlace = 'pending' | 'parked' | 'unsendable' | 'published'
export type InboxPlace = 'waiting' | 'quarantined' | 'applied'

/** A message in one place, without its content. */
export interface MessageRow {
  /** In the outbox the id of the message, in the inbox that of its mark. */
  readonly id: string
  /** When it came to this place; for `parked`, when it was added to the outbox. */
  readonly atMs: number
  /** When it was added to the outbox, or received. */
  readonly createdAtMs?: number | undefined
  readonly topic?: string | undefined
  readonly reason?: string | undefined
  readonly attempts?: number | undefined
  readonly lastError?: string | undefined
  /** The next attempt, or the end of a claim. 0 while it sleeps behind an earlier message of its ordering key. */
  readonly dueAtMs?: number | undefined
  readonly isClaimed?: boolean | undefined
  /** Of the entry in the quarantine of the inbox. */
  readonly entryId?: string | undefined
}

/** The parts of a mark's id besides the id of the message. */
export interface Recipient {
  readonly consumer: string
  readonly source: string
}

export interface Sample<Value> {
  readonly values: readonly Value[]
  /** No row has another value. */
  readonly isWhole: boolean
}

export interface MessageAct {
  readonly act: string
  readonly subject: string
  readonly actor: string
  readonly reason: string
  readonly atMs: number
  /** JSON text. */
  readonly detail: string
}

/** An operation that has not expired, without its data. */
export interface OperationRow {
  readonly id: string
  readonly scope: string
  readonly kind?: string | undefined
  readonly state: 'succeeded' | 'rejected' | 'processing' | 'unknown' | 'parked'
  /** When it was stored, microseconds since 1970. */
  readonly atMicros?: number | undefined
}

/** Operations are ordered by time, and then by id. */
export interface Position {
  readonly atMicros: number
  readonly id: string
}

/** Each method throws SCHEMA_MISSING if the role may not read its table. */
export interface Finder {
  operations(ids: readonly string[]): Promise<readonly OperationRow[]>
  /** For those ids whose key was started with `whenExists: 'latest'`: the id of its newest run. */
  newestRuns(ids: readonly string[]): Promise<readonly string[]>
  /** The ids of operations with an effect that has or had this key. */
  callers(providerKey: string, limit: number): Promise<readonly string[]>
  routes(limit: number): Promise<readonly string[]>
  /** Those of `rows` operations, of as many unfinished ones, and of the newest. */
  sampleScopes(rows: number): Promise<Sample<string>>
  /** The scopes from `first` up to, but without, `end`, by their bytes. undefined without the optional index. */
  scopes(first: string, end: string, limit: number): Promise<readonly string[] | undefined>
  /** At least the last `limit` operations of these scopes before a position, in any order. Needs the optional index. */
  inPeriod(scopes: readonly string[], fromMs: number, before: Position, limit: number): Promise<readonly OperationRow[]>
  /** Pending messages have no index of ids, so only the first `pendingMax` are read. */
  messages(place: OutboxPlace | InboxPlace, ids: readonly string[], pendingMax: number): Promise<readonly MessageRow[]>
  hasMorePending(pendingMax: number): Promise<boolean>
  /** Those of `rows` rows, and others that an index yields: of the newest marks, and each consumer that holds a message. */
  recipients(place: InboxPlace, rows: number): Promise<Sample<Recipient>>
  /** The newest `limit` acts with these subjects. */
  acts(subjects: readonly string[], limit: number): Promise<readonly MessageAct[]>
}
