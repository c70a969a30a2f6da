/**
 * Store contract, outbox: rows that exist only while they are not settled, and lanes with one owner each.
 *
 * Every method is one atomic step. A method that takes a lease checks owner, fence and expiry in the same statement. If
 * the check fails, it returns `lost` and changes nothing. If it returns `done`, it has also renewed the lease and made
 * all rows durable that were read before, so a busy owner needs no extra calls. Leases use the database clock; a caller
 * keeps a local deadline from a monotonic clock that it started BEFORE calling. (I5, I6, I7, I8, I14)
 *
 * A method may be called again if its answer was lost: settling, parking and moving twice is the same as once.
 *
 * @module
 */

import type { Act } from '../admin-act.ts'
import type { ProcessStore } from '../process-rows.ts'
import type { PurgeBatch, Purged } from '../purge.ts'
import type { CaptureStore, Slot } from './debezium-capture.ts'

/** One message on its way into the outbox table, in the transaction of the work that made it. */
export interface OutboxRow {
  /** UUID, made once; the transport's message id on every send (R23). */
  readonly id: string
  readonly lane: number
  readonly topic: string
  readonly orderingKey: string | null
  /** The payload as text, exactly as it goes on the wire (base64 or encrypted when `encoding` says so). */
  readonly payload: string
  /** A store keeps it unchanged. With the prefix, the relay deletes the row before it publishes the message. */
  readonly encoding: `${'' | 'at-most-once:'}${'text' | 'base64'}` | 'encrypted' | 'tombstone'
  readonly contentType: string
  /** JSON object of string headers. */
  readonly headers: string
  /** Set on all rows of a transaction or on none: they are read from the log, so the store deletes them at once. */
  readonly isCaptured?: true | undefined
  /** @internal With `isCaptured`. A store that has `capture` keeps a copy if this slot cannot get the row. */
  readonly slot?: Slot | undefined
}

/** A row as the relay reads it. Nothing is parsed yet: a row that cannot be decoded must not stop the others (B45). */
export interface PendingRow extends Omit<OutboxRow, 'encoding'> {
  /** As in `OutboxRow`; anything else was written by a newer release. */
  readonly encoding: string
  /** Place in the lane. Order of seq is order of publishing. */
  readonly seq: number
  /** Database time of the insert, milliseconds since 1970. */
  readonly createdAtMs: number
  /** Never set by a store: why the row cannot be decrypted although its key is here. */
  readonly unreadable?: string | undefined
}

/**
 * Why a message waits for its next attempt: no queue takes it (`returned`), the broker refused it, or did not confirm
 * it.
 */
export type ParkReason = 'returned' | 'refused' | 'unconfirmed'
/** Why a message is in quarantine. */
export type QuarantineReason = 'invalid' | 'undecodable' | 'poison'

/** A parked row that is due for another attempt. */
export interface ParkedRow extends PendingRow {
  /** Failed attempts so far. */
  readonly attempts: number
}

/** The lowest parked (or stopped) row of an ordering key: later rows of that key are parked too. */
export interface StoppedKey {
  readonly orderingKey: string
  readonly seq: number
}

/** One ownership of one lane. */
export interface LaneLease {
  readonly lane: number
  /** Random id of the owner, the same for all lanes of one relay. */
  readonly owner: string
  /** Raised by every acquisition. */
  readonly fence: number
  /** @internal The running server that gave the lease, if a fail-over can lose commits. On any other, the lease is lost. */
  readonly server?: string | undefined
}

/** A lane as any relay sees it. */
export interface LaneView {
  readonly lane: number
  /** Its live owner; null when it is free. */
  readonly owner: string | null
  /** Milliseconds until its lease ends, by the database clock; 0 when it is free. */
  readonly leaseLeftMs: number
}

export type AcquireResult =
  | {
      readonly kind: 'acquired'
      readonly lease: LaneLease
      /** Owners in a row that ended without handing the lane back and without settling anything (SC38). */
      readonly deaths: number
    }
  | { readonly kind: 'held'; readonly retryAfterMs: number }
  /** The rows were written in another database cluster (a restored copy): publishing them needs `adoptCluster`. */
  | { readonly kind: 'foreign' }

/** Answer of a step that needs the lane. */
export type LaneStep = 'done' | 'lost'

export interface RenewResult {
  readonly kind: LaneStep
  /** Another relay without a lane asks for this one. */
  readonly wanted: boolean
}

export interface ReadResult {
  /** Lowest seq first. */
  readonly rows: readonly PendingRow[]
  /**
   * false: a row may be visible before it is on disk (a writer with asynchronous commit). Nothing of this read may be
   * published before a step with the lease, called after it, was answered `done`.
   */
  readonly durable: boolean
  /** true: rows may have been left out because of their bytes, although fewer than `limit` are here. */
  readonly more?: boolean | undefined
  /** Only after a read from a low-water mark: the era of `Writers`, as it was at the read or later. */
  readonly era?: string | undefined
  /** @internal The server that the rows are from, as in `LaneLease`. */
  readonly server?: string | undefined
}

/** The facts that let a relay read from a low-water mark. */
export interface Writers {
  /** Names of at least those transactions that have drawn a seq and may still commit it. A name never changes. */
  readonly open: readonly string[]
  /**
   * Takes a value that it never had if a redrive returns a row, unless that redrive was in `open`, and if numbers may be
   * drawn again. Within one era, each number that is drawn is higher than all before.
   */
  readonly era: string
}

/** The read of `settleAndRead`. `inFlight` includes the rows that are being settled. */
export interface NextRead {
  readonly inFlight: readonly number[]
  readonly limit: number
  readonly bytesMax: number
  readonly pastTopics?: readonly string[] | undefined
  // As in `read`.
  readonly lowWaterMark?: number | undefined
}

/** A message that the broker did not accept, and that is to be parked. */
export interface Parking {
  readonly seq: number
  readonly reason: ParkReason
  /** One line, without payload. */
  readonly error: string
  /** Milliseconds until the next attempt. A row whose key has an earlier parked row waits for that one too. */
  readonly delayMs: number
  /** Whether this counts as an attempt of the message. */
  readonly counts: boolean
}

export interface Quarantining {
  readonly seq: number
  readonly reason: QuarantineReason
  readonly error: string
  /** Later rows of its key wait until it is redriven or discarded. */
  readonly stopsKey: boolean
}

/** The result of `settleParked`. */
export interface Released {
  readonly kind: LaneStep
  /** The lowest row that is still parked, for each key that has one; the other keys flow again. */
  readonly next: readonly StoppedKey[]
  /** Rows that went back to their place. */
  readonly moved: number
}

/** Messages that are not published yet, for health checks and alerts. */
export interface PendingView {
  /** Age of the oldest message that waits for its first attempt, milliseconds; null if there is none. */
  readonly oldestMs: number | null
  /** Age of the oldest message that waits for another attempt. */
  readonly oldestParkedMs: number | null
  /** Milliseconds since the oldest message in quarantine was put there. */
  readonly oldestQuarantinedMs: number | null
  /** Whether a relay is running. */
  readonly relayAlive: boolean
  /** Lanes with pending messages that no relay publishes. */
  readonly lanesWithoutOwner: readonly number[]
}

/** A message in quarantine, without its payload. */
export interface QuarantinedView {
  readonly lane: number
  readonly seq: number
  readonly id: string
  readonly topic: string
  readonly attempts: number
  readonly reason: QuarantineReason
  readonly lastError: string | null
  readonly stopsKey: boolean
  /** With `stopsKey`: the number of later messages that a relay has parked for it. */
  readonly waitingBehind?: number | undefined
  /** JSON: earlier attempts and errors. */
  readonly history: string
  readonly createdAtMs: number
  readonly quarantinedAtMs: number
}

/** The notifier, which wakes relays after a commit. It is only a hint: delivery never depends on it. */
export interface OutboxNotifier {
  /** Called after a commit that left messages. Never throws, never waits. */
  notify(): void
  /** Resolves when the notifications so far have left this process, which may then be frozen. Never rejects. */
  flush?(): Promise<void>
  /**
   * Calls `onNotified` for commits of this process, and of others if the store supports that.
   * @param onState - Called when the store stops or starts to hear other processes; polling goes on either way.
   */
  listen(onNotified: () => void, onState?: (state: NotifierState) => void): NotifierListener
  /** @internal Like `notify`, after a commit that left a due job, for the workers of other processes. */
  notifyJobs?(kind: string): void
  /** @internal */
  listenJobs?(onNotified: (kind: string) => void, pollMs?: number): NotifierListener | undefined
}

export type NotifierState = { readonly kind: 'hearing' } | { readonly kind: 'deaf'; readonly reason: string }

export interface NotifierListener {
  close(): Promise<void>
  /** @internal Whether the notifications of other processes arrive at this time. */
  hears?(): boolean
}

/** The next steps in a relay's warnings that depend on the store. */
export interface OutboxAdvice {
  /** Follows "The relay publishes nothing, because": why a lane can be `foreign`, and what to do. */
  readonly foreign: string
  /** The package's command does not take this store, so warnings name `once.admin`. */
  readonly lacksCommand?: true | undefined
}

export interface OutboxStore {
  readonly notifier: OutboxNotifier
  readonly advice?: OutboxAdvice | undefined
  /** @internal The default of a relay's `batchMax`, for a store on which a step of 1,000 messages can outlast the lease. */
  readonly batchMax?: number | undefined
  /** @internal For a store without `processes`: keeps only the rows that are dated ahead. */
  readonly presence?: Pick<ProcessStore, 'read' | 'write'> | undefined

  /**
   * Called before a relay works. Repairs what a move of the database has left behind.
   *
   * @throws {OnceError} SCHEMA_MISSING if the database hides rows from this role; WRONG_ENVIRONMENT.
   */
  admit?(): Promise<void>

  /**
   * Whether this database was moved or copied and not adopted, so that `acquire` would return `foreign`.
   *
   * @throws {OnceError} WRONG_ENVIRONMENT.
   */
  isForeign?(): Promise<boolean>

  /**
   * If rows with `isCaptured` may not reach the reader of the log: sentences for a warning, with the cause and the next step.
   *
   * @param slot - The reader's name in the database, if it is known.
   */
  captureGap?(slot: string | undefined): Promise<string | undefined>
  /** @internal */
  readonly capture?: CaptureStore | undefined

  /** Lanes that exist, and lanes that rows were written for. */
  lanes(): Promise<readonly LaneView[]>

  /**
   * Takes a lane that is free or whose lease has ended. Refuses a standby each time (REPLICA_REFUSED).
   * Of any number of callers one gets it, with a fence above every fence before. (SC30)
   */
  acquire(lane: number, owner: string, leaseMs: number): Promise<AcquireResult>

  /** Keeps the lane. `settled`: nothing is left that could have killed an owner, so deaths are forgotten. */
  renew(lease: LaneLease, leaseMs: number, settled: boolean): Promise<RenewResult>

  /** Releases the lane, and takes back this ownership's `claimAlone`. */
  release(lease: LaneLease): Promise<LaneStep>

  /** Asks the owner of the most lanes for one, when it has at least two more than `owner`. */
  askForLane(owner: string, waitMs: number): Promise<void>

  /** Undefined if the store cannot tell now. Without this method, no read gets a low-water mark. */
  writers?(): Promise<Writers | undefined>

  /**
   * Pending rows of a lane from the lowest seq, without those in flight. A store keeps no position: a lower seq
   * may commit later (B37). At most `limit` rows and `bytesMax` bytes of payload, but at least one row if there is one.
   *
   * @param pastTopics - Leaves out the rows of these topics, and every later row of their keys (I8). Such a read may
   *   end early. If a store ignores this, their backlog delays other topics.
   * @param lowWaterMark - Leaves out the rows below this seq. The result then has `era`.
   */
  read(
    lane: number,
    inFlight: readonly number[],
    limit: number,
    bytesMax: number,
    pastTopics?: readonly string[],
    lowWaterMark?: number,
  ): Promise<ReadResult>

  /** Removes confirmed rows, or moves them to the history. `progress`: deaths are forgotten. */
  settle(
    lease: LaneLease,
    leaseMs: number,
    seqs: readonly number[],
    options: { readonly history: boolean; readonly progress: boolean },
  ): Promise<LaneStep>

  /**
   * `settle` and then `read`, in one round trip where the store can. With `lost` nothing was changed and no rows are returned.
   */
  settleAndRead(
    lease: LaneLease,
    leaseMs: number,
    seqs: readonly number[],
    options: { readonly history: boolean; readonly progress: boolean },
    next: NextRead,
  ): Promise<ReadResult & { readonly kind: LaneStep }>

  /** Keys that a parked or quarantined row has stopped. Also makes rows due whose predecessor is gone. */
  stoppedKeys(
    lease: LaneLease,
    leaseMs: number,
  ): Promise<{ readonly kind: LaneStep; readonly keys: readonly StoppedKey[] }>

  /** Parks failing rows, wherever they are, keeping seq. */
  park(lease: LaneLease, leaseMs: number, rows: readonly Parking[]): Promise<LaneStep>

  /** Parks later rows of stopped keys. */
  parkBehind(lease: LaneLease, leaseMs: number, seqs: readonly number[]): Promise<LaneStep>

  /**
   * Parked rows that are due now and have no earlier parked row of their key, without those in flight; and how long
   * until the next one is due.
   */
  due(
    lane: number,
    inFlight: readonly number[],
    limit: number,
    bytesMax: number,
  ): Promise<{
    readonly rows: readonly ParkedRow[]
    readonly nextInMs: number | null
    /** @internal As in `ReadResult`. */
    readonly server?: string | undefined
  }>

  /**
   * Settles parked rows and moves at most `limit` later rows of their keys back to the outbox. The lowest remaining row
   * of each key is due at once.
   */
  settleParked(
    lease: LaneLease,
    leaseMs: number,
    seqs: readonly number[],
    options: { readonly history: boolean; readonly progress: boolean; readonly limit: number },
  ): Promise<Released>

  /**
   * Moves pending or parked rows that can never be sent to the quarantine. The next parked row of each key is due at
   * once, unless `stopsKey`. A `poison` row resets the deaths.
   */
  quarantine(lease: LaneLease, leaseMs: number, rows: readonly Quarantining[]): Promise<Omit<Released, 'moved'>>

  /**
   * Counts that `seq` is about to be sent alone (SC38), once per ownership.
   * @returns how many ownerships have claimed it, this one included; 0 when the lane is lost.
   */
  claimAlone(lease: LaneLease, leaseMs: number, seq: number): Promise<number>

  /** Takes back this ownership's claim: the connection failed, so the message is not to blame (B55). */
  unclaimAlone(lease: LaneLease, leaseMs: number): Promise<LaneStep>

  pending(): Promise<PendingView>

  /** Oldest first; with `ids`, only these. */
  quarantined(limit: number, ids?: readonly string[]): Promise<readonly QuarantinedView[]>

  /**
   * Sends messages back to their place, with id and seq kept and a fresh attempt budget (SC29, R45, B122).
   * Quarantined ones return to the outbox, parked ones are due at once. Once per message, however often asked.
   * With `oncePerReason`, a store that has `bulk` leaves out a message that was redriven with this reason before.
   * @returns The ids that were moved, or `busy` if another transaction locked them for too long. Then nothing changes,
   * now or later.
   */
  redrive(ids: readonly string[], act: Act & { readonly oncePerReason?: boolean }): Promise<readonly string[] | 'busy'>

  /** Deletes quarantined messages permanently; later rows of their keys go on. @returns The deleted ids, or `busy`. */
  discard(ids: readonly string[], act: Act): Promise<readonly string[] | 'busy'>

  /** Accepts that the rows now live in this database cluster (restore, upgrade). Messages in flight may be sent again. */
  adoptCluster(act: Act): Promise<void>

  /** Deletes history that was published more than `graceMs` ago, at most `limit` rows. */
  purgeHistory(batch: PurgeBatch): Promise<Purged>
  /** Milliseconds for which the oldest row that `purgeHistory` would take has been due; 0 = there is none. */
  overdueHistoryMs(graceMs: number): Promise<number>
}
