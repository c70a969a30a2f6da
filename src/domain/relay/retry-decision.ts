/**
 * Retry decision: whether a message that was not confirmed is sent again, parked or quarantined. It collects the rows that
 * ./parking.ts then moves in the store.
 *
 * @module
 */

import type { PublishResult } from '../../contracts/broker/contract.ts'
import type {
  Parking,
  ParkReason,
  PendingRow,
  QuarantineReason,
  Quarantining,
} from '../../contracts/store/outbox/outbox-store.ts'
import { backoffMs } from '../../shared/waiting.ts'
import type { InFlightMessage, Landing } from './in-flight-message.ts'
import type { RelaySettings } from './options.ts'
import type { StoppedKeys } from './stopped-keys.ts'
import type { UnresponsiveTopics } from './unresponsive-topics.ts'

/** Rows that must be moved, by kind of move. */
export interface RowMoves {
  readonly park: Parking[]
  readonly quarantine: Quarantining[]
  readonly behind: number[]
  /** Confirmed messages that came from the parked rows. */
  readonly sentParked: InFlightMessage[]
}

type Failure = Exclude<PublishResult, { kind: 'confirmed' }>

/** Longest stored error text. */
const ERROR_CHARS_MAX = 500

export class PublishVerdicts {
  readonly #settings: RelaySettings
  readonly #stopped: StoppedKeys
  readonly #unresponsive: UnresponsiveTopics
  #moves: RowMoves = { park: [], quarantine: [], behind: [], sentParked: [] }
  /** Messages that were alone on a connection when it ended, until they are confirmed. */
  readonly #suspects: Set<number> = new Set()
  #isDisconnected = false
  /** Highest position that was confirmed since the connection was made. */
  #confirmedPosition = -1

  constructor(settings: RelaySettings, stopped: StoppedKeys, unresponsive: UnresponsiveTopics) {
    this.#settings = settings
    this.#stopped = stopped
    this.#unresponsive = unresponsive
  }

  /** From the first message that the connection lost until `reconnected`. */
  get isDisconnected(): boolean {
    return this.#isDisconnected
  }

  get hasMoves(): boolean {
    const { park, quarantine, behind, sentParked } = this.#moves
    return park.length + quarantine.length + behind.length + sentParked.length > 0
  }

  isSuspect(seq: number): boolean {
    return this.#suspects.has(seq)
  }

  confirmed(flight: InFlightMessage): void {
    this.#unresponsive.confirmed(flight.topic)
    if (flight.suspect) this.#suspects.delete(flight.seq)
    if (flight.position > this.#confirmedPosition) this.#confirmedPosition = flight.position
    if (flight.attempts !== undefined) this.#moves.sentParked.push(flight)
  }

  /** `unsent`: the row is read again. */
  failed(flight: InFlightMessage, { kind, reason }: Failure, now: number, hasTimedOut: boolean): Landing {
    // If later messages were confirmed, the connection works. One dead queue must not hold up the whole lane (B45).
    const isOvertaken = hasTimedOut && flight.position < this.#confirmedPosition
    const isSilent = hasTimedOut && this.#unresponsive.waited(flight.topic, isOvertaken, now)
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
        return 'unsent'
    }
  }

  /** A row that can never be sent. */
  quarantine(flight: InFlightMessage, reason: QuarantineReason, error: string): Landing {
    const stopsKey = this.#settings.stopsKey(flight.topic)
    this.#moves.quarantine.push({ seq: flight.seq, reason, error: error.slice(0, ERROR_CHARS_MAX), stopsKey })
    if (stopsKey) this.#stopped.stop(flight)
    return { event: 'quarantined', reason, cause: error }
  }

  /** A row of a stopped key. */
  parkBehind(row: PendingRow): void {
    this.#moves.behind.push(row.seq)
    this.#stopped.parksBehind(row)
  }

  /** A row that is not sent, because the queue of its topic does not answer. */
  postpone(row: Pick<PendingRow, 'seq' | 'orderingKey'>, delayMs: number): void {
    const error = 'its queue does not confirm'
    this.#moves.park.push({ seq: row.seq, reason: 'unconfirmed', error, delayMs, counts: false })
    this.#stopped.stop(row)
  }

  takeMoves(): RowMoves {
    const moves = this.#moves
    this.#moves = { park: [], quarantine: [], behind: [], sentParked: [] }
    return moves
  }

  /** The statement failed: the rows are moved with a later one. */
  giveBack(moves: RowMoves): void {
    this.#moves.park.unshift(...moves.park)
    this.#moves.quarantine.unshift(...moves.quarantine)
    this.#moves.behind.unshift(...moves.behind)
    this.#moves.sentParked.unshift(...moves.sentParked)
  }

  reconnected(): void {
    this.#isDisconnected = false
    this.#unresponsive.reconnected()
    this.#confirmedPosition = -1
  }

  #park(flight: InFlightMessage, reason: ParkReason, error: string): Landing {
    const counts = reason !== 'unconfirmed' || flight.suspect
    const attempt = (flight.attempts ?? 0) + (counts ? 1 : 0)
    const delayMs = backoffMs(Math.max(1, attempt), this.#settings.backoff)
    this.#moves.park.push({ seq: flight.seq, reason, error: error.slice(0, ERROR_CHARS_MAX), delayMs, counts })
    this.#stopped.stop(flight)
    return { event: 'waiting', reason, cause: error, attempt, delayMs }
  }
}
