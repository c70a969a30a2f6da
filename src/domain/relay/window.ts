/**
 * Window: the rows that a lane's owner has in memory, and every decision about them that needs no I/O.
 *
 * A row is in exactly one place: read ahead, in flight, confirmed, or on its way aside. All of them are left out of
 * the next read. Nothing here survives the owner: a new one starts from the rows.
 *
 * @module
 */

import type { PublishResult } from '../../contracts/broker/contract.ts'
import type {
  ParkedRow,
  Parking,
  ParkReason,
  PendingRow,
  QuarantineReason,
  Quarantining,
  StoppedKey,
} from '../../contracts/store/outbox.ts'
import { backoffMs } from '../../shared/waiting.ts'
import type { RelaySettings } from './options.ts'
import { ReadAhead } from './read-ahead.ts'
import { SilentTopics } from './silent-topics.ts'

/** One message in flight. Its payload is not kept: a resend reads the row again. */
export interface Flight {
  readonly seq: number
  readonly id: string
  readonly topic: string
  readonly orderingKey: string | null
  readonly bytes: number
  /** Attempts so far of a message that comes from the parked rows; undefined = from the outbox. */
  readonly attempts: number | undefined
  /** Position in the order of sending. */
  readonly position: number
  /** Monotonic milliseconds. */
  readonly sentAt: number
  /** Sent alone, now or before, because connections ended: if this one ends too, the message is set aside. */
  readonly suspect: boolean
}

/** The end of a flight. `unsent`: the row is read again. `repeated`: it had already ended. A failure comes as its event. */
export type Landing =
  | 'confirmed'
  | 'unsent'
  | 'repeated'
  | {
      readonly event: 'waiting'
      readonly reason: ParkReason
      readonly cause: string
      readonly attempt: number
      readonly delayMs: number
    }
  | { readonly event: 'quarantined'; readonly reason: QuarantineReason; readonly cause: string }

/** Rows that must be moved, by kind of move. */
export interface Aside {
  readonly park: Parking[]
  readonly quarantine: Quarantining[]
  readonly behind: number[]
  /** Confirmed messages that came from the parked rows. */
  readonly sentParked: Flight[]
}

/** Longest stored error text. */
const ERROR_CHARS_MAX = 500
/** A failure after this share of `publishTimeoutMs` counts as a time-out. */
const TIMEOUT_SHARE = 0.9

export class Window {
  /** Whether the outbox may have rows that are not in the window. */
  mayHaveMore = true
  readonly #settings: RelaySettings
  readonly #ahead = new ReadAhead()
  readonly #flights: Map<number, Flight> = new Map()
  #flightBytes = 0
  /** Keys with an unconfirmed message; only kept in strict order. */
  readonly #busyKeys: Set<string> = new Set()
  readonly #strict: boolean
  readonly #silent: SilentTopics
  /** Lowest parked or stopping row of a key: later rows of the key are parked too. */
  readonly #stopped: Map<string, number> = new Map()
  #confirmed: number[] = []
  #confirmedAt = 0
  #aside: Aside = { park: [], quarantine: [], behind: [], sentParked: [] }
  /** Every seq in the window. */
  readonly #held: Set<number> = new Set()
  /** Messages that were alone on a connection when it ended, until they are confirmed. */
  readonly #suspects: Set<number> = new Set()
  #isDisconnected = false
  #sent = 0
  /** Highest position that was confirmed since the connection was made. */
  #confirmedPosition = -1
  #stops = 0

  constructor(settings: RelaySettings) {
    this.#settings = settings
    this.#strict = settings.strictOrder
    this.#silent = new SilentTopics(settings.backoff)
  }

  get flights(): number {
    return this.#flights.size
  }

  get oldestFlight(): Flight | undefined {
    return this.#flights.values().next().value
  }

  /** Rows read and not sent. */
  get ahead(): number {
    return this.#ahead.size
  }

  get confirmed(): number {
    return this.#confirmed.length
  }

  /** Since when the confirmed rows have been waiting to be settled. */
  get confirmedAt(): number {
    return this.#confirmedAt
  }

  /** Bytes of payload read ahead and in flight. */
  get bytes(): number {
    return this.#ahead.bytes + this.#flightBytes
  }

  get stoppedKeys(): number {
    return this.#stopped.size
  }

  /** Grows with every stop of a key, so a caller can detect one that happened while it waited. */
  get stops(): number {
    return this.#stops
  }

  /** From the first message that the connection lost until `reconnected`. */
  get isDisconnected(): boolean {
    return this.#isDisconnected
  }

  /** Nothing is read ahead, in flight, or waiting to be settled or moved. */
  get isEmpty(): boolean {
    return this.#held.size === 0
  }

  get hasAside(): boolean {
    const { park, quarantine, behind, sentParked } = this.#aside
    return park.length + quarantine.length + behind.length + sentParked.length > 0
  }

  /** Every seq that a read must leave out. */
  held(): number[] {
    return [...this.#held]
  }

  setStoppedKeys(keys: readonly StoppedKey[]): void {
    this.#stopped.clear()
    for (const { orderingKey, seq } of keys) this.#stopped.set(orderingKey, seq)
  }

  /**
   * Keys whose first parked row was sent: they flow again, except those in `next`. Their followers are back in the outbox,
   * so rows of these keys that were read meanwhile must be read again, after them (I8).
   */
  releaseKeys(keys: ReadonlySet<string>, next: readonly StoppedKey[]): void {
    for (const key of keys) this.#stopped.delete(key)
    for (const { orderingKey, seq } of next) this.#stopped.set(orderingKey, seq)
    if (keys.size === 0) return
    this.dropAhead(keys)
    this.mayHaveMore = true
  }

  /** Takes the rows of one read. */
  take(rows: readonly PendingRow[]): void {
    this.#ahead.add(rows)
    for (const row of rows) this.#held.add(row.seq)
  }

  /** Takes at most `count` rows that can be sent now; later rows of stopped keys go aside instead. */
  sendable(count: number): PendingRow[] {
    const rows: PendingRow[] = []
    this.#ahead.walk((row) => {
      if (rows.length === count) return 'stop'
      if (this.#isBehind(row)) {
        this.#aside.behind.push(row.seq)
        return 'take'
      }
      if (this.#strict && row.orderingKey !== null) {
        if (this.#busyKeys.has(row.orderingKey)) return 'keep'
        this.#busyKeys.add(row.orderingKey)
      }
      rows.push(row)
      return 'take'
    })
    return rows
  }

  /** The parked rows that no row in the window has to precede. */
  firstOfTheirKeys(due: readonly ParkedRow[]): ParkedRow[] {
    const lowest = new Map<string | null, number>()
    this.#ahead.walk(({ orderingKey, seq }) => {
      if (!lowest.has(orderingKey)) lowest.set(orderingKey, seq)
      return 'keep'
    })
    return due.filter(({ orderingKey: key, seq }) => {
      if (key === null) return true
      return !this.#busyKeys.has(key) && !this.#isBehind({ orderingKey: key, seq }) && seq <= (lowest.get(key) ?? seq)
    })
  }

  /** Sets a taken row aside if its key has been stopped meanwhile. @returns whether it was. */
  divert(row: PendingRow): boolean {
    if (!this.#isBehind(row)) return false
    this.#aside.behind.push(row.seq)
    if (this.#strict && row.orderingKey !== null) this.#busyKeys.delete(row.orderingKey)
    return true
  }

  /** Parks a taken row without sending it if the queue of its topic does not answer. @returns whether it did. */
  postponeIfSilent({ seq, topic, orderingKey }: PendingRow, now: number): boolean {
    const delayMs = this.#silent.holdMs(topic, now, this.#settings.publishTimeoutMs)
    if (delayMs <= 0) return false
    this.#aside.park.push({ seq, reason: 'unconfirmed', error: 'its queue does not confirm', delayMs, counts: false })
    this.#held.add(seq)
    if (this.#strict && orderingKey !== null) this.#busyKeys.delete(orderingKey)
    this.#stop({ seq, orderingKey })
    return true
  }

  /** Marks a row as sent; `attempts` is given for one that was parked. */
  fly(row: PendingRow | ParkedRow, now: number, suspect: boolean): Flight {
    const { seq, id, topic, orderingKey, payload } = row
    const attempts = 'attempts' in row ? row.attempts : undefined
    const bytes = payload.length
    const isSuspect = suspect || this.#suspects.has(seq)
    const flight = {
      seq,
      id,
      topic,
      orderingKey,
      bytes,
      attempts,
      position: this.#sent,
      sentAt: now,
      suspect: isSuspect,
    }
    this.#sent += 1
    this.#flights.set(seq, flight)
    this.#flightBytes += flight.bytes
    this.#held.add(seq)
    if (this.#strict && orderingKey !== null) this.#busyKeys.add(orderingKey)
    return flight
  }

  /** Records the broker's answer. */
  answer(flight: Flight, result: PublishResult): Landing {
    if (this.#flights.get(flight.seq) !== flight) return 'repeated'
    this.#land(flight)
    return result.kind === 'confirmed' ? this.#confirm(flight) : this.#fail(flight, result)
  }

  #confirm(flight: Flight): Landing {
    this.#silent.confirmed(flight.topic)
    if (flight.suspect) this.#suspects.delete(flight.seq)
    if (flight.position > this.#confirmedPosition) this.#confirmedPosition = flight.position
    if (this.#confirmed.length === 0) this.#confirmedAt = performance.now()
    if (flight.attempts === undefined) this.#confirmed.push(flight.seq)
    else this.#aside.sentParked.push(flight)
    return 'confirmed'
  }

  #fail(flight: Flight, { kind, reason }: Exclude<PublishResult, { kind: 'confirmed' }>): Landing {
    const now = performance.now()
    const hasTimedOut = now - flight.sentAt >= this.#settings.publishTimeoutMs * TIMEOUT_SHARE
    // If later messages were confirmed, the connection works. One dead queue must not hold up the whole lane (B45).
    const isOvertaken = hasTimedOut && flight.position < this.#confirmedPosition
    const isSilent = hasTimedOut && this.#silent.waited(flight.topic, isOvertaken, now)
    switch (kind) {
      case 'returned':
      case 'refused':
        return this.#park(flight, kind, reason)
      case 'invalid':
        return this.quarantine(flight, kind, reason)
      case 'disconnected':
        if (!isSilent) this.#isDisconnected = true
        if (flight.suspect) this.#suspects.add(flight.seq)
        if (isOvertaken || isSilent || flight.suspect) return this.#park(flight, 'unconfirmed', reason)
        this.#held.delete(flight.seq)
        return 'unsent'
    }
  }

  #park(flight: Flight, reason: ParkReason, error: string): Landing {
    const counts = reason !== 'unconfirmed' || flight.suspect
    const attempt = (flight.attempts ?? 0) + (counts ? 1 : 0)
    const delayMs = backoffMs(Math.max(1, attempt), this.#settings.backoff)
    this.#aside.park.push({ seq: flight.seq, reason, error: error.slice(0, ERROR_CHARS_MAX), delayMs, counts })
    this.#stop(flight)
    return { event: 'waiting', reason, cause: error, attempt, delayMs }
  }

  /** A row that can never be sent. */
  quarantine(flight: Flight, reason: QuarantineReason, error: string): Landing {
    const stopsKey = this.#settings.stopsKey(flight.topic)
    this.#land(flight)
    this.#aside.quarantine.push({ seq: flight.seq, reason, error: error.slice(0, ERROR_CHARS_MAX), stopsKey })
    if (stopsKey) this.#stop(flight)
    return { event: 'quarantined', reason, cause: error }
  }

  /** The same rows are returned again until `settled` is called. */
  toSettle(max: number): number[] {
    return this.#confirmed.slice(0, max)
  }

  settled(batch: readonly number[]): void {
    this.#confirmed = this.#confirmed.slice(batch.length)
    this.#confirmedAt = performance.now()
    for (const seq of batch) this.#held.delete(seq)
  }

  takeAside(): Aside {
    const aside = this.#aside
    this.#aside = { park: [], quarantine: [], behind: [], sentParked: [] }
    return aside
  }

  /** The store has moved these rows, so reads no longer need to exclude them. */
  moved(rows: readonly { readonly seq: number }[]): void {
    for (const { seq } of rows) this.#held.delete(seq)
  }

  /** The statement failed: the rows are moved with a later one. */
  giveBack(aside: Aside): void {
    this.#aside.park.unshift(...aside.park)
    this.#aside.quarantine.unshift(...aside.quarantine)
    this.#aside.behind.unshift(...aside.behind)
    this.#aside.sentParked.unshift(...aside.sentParked)
  }

  /** The connection is back: all rows are read again, so that the lost ones are sent first. */
  reconnected(): void {
    this.#isDisconnected = false
    this.mayHaveMore = true
    this.#silent.reconnected()
    this.#confirmedPosition = -1
    this.dropAhead()
  }

  /** Forgets the rows that were read and not sent: all, or those of `keys`. */
  dropAhead(keys?: ReadonlySet<string | null>): void {
    this.#ahead.walk(({ orderingKey, seq }) => {
      if (keys?.has(orderingKey) === false) return 'keep'
      this.#held.delete(seq)
      return 'take'
    })
  }

  #land(flight: Flight): void {
    if (!this.#flights.delete(flight.seq)) return
    this.#flightBytes -= flight.bytes
    if (flight.orderingKey !== null) this.#busyKeys.delete(flight.orderingKey)
  }

  #isBehind(row: Pick<PendingRow, 'orderingKey' | 'seq'>): boolean {
    if (this.#stopped.size === 0 || row.orderingKey === null) return false
    const stop = this.#stopped.get(row.orderingKey)
    return stop !== undefined && stop < row.seq
  }

  /** Stops a key at this message. Its later rows are set aside by `sendable`. */
  #stop({ orderingKey, seq }: Pick<Flight, 'orderingKey' | 'seq'>): void {
    this.#stops += 1
    if (orderingKey === null) return
    const known = this.#stopped.get(orderingKey)
    if (known === undefined || seq < known) this.#stopped.set(orderingKey, seq)
  }
}
