/**
 * Lane: one ownership of one lane, from the acquisition to its end.
 *
 * One loop does one statement at a time, so no read overlaps a change of what is parked, and every settling makes
 * durable what was read before it. Publishing goes on meanwhile: the window (./window.ts) holds what is read ahead and
 * in flight. Everything is dropped when the lane is lost: the next owner starts from the rows.
 *
 * Beside the loop stand ./sender.ts (to the broker and back), ./aside.ts (rows that were refused), ./alone.ts (after
 * deaths) and ./own-lease.ts (whether the lane is still ours).
 *
 * @module
 */

import type { Publisher } from '../../contracts/broker/contract.ts'
import type { LaneLease, NextRead, PendingRow, ReadResult } from '../../contracts/store/outbox.ts'
import { backoffMs } from '../../shared/waiting.ts'
import { Wake } from '../../shared/wake.ts'
import { Alone } from './alone.ts'
import { AsideRows } from './aside.ts'
import { OwnLease } from './own-lease.ts'
import { idlePollMs } from './poll.ts'
import { ReadLimit, SLOW_READ_MS } from './read-limit.ts'
import type { RelaySettings } from './relay-options.ts'
import { Sender } from './sender.ts'
import { SilentTopics } from './silent-topics.ts'
import { Window } from './window.ts'

/** Rows of one settling statement. */
const SETTLE_MAX = 5_000
/** Confirmed rows wait so long for company. Milliseconds. */
const SETTLE_DELAY_MS = 50
/** With so many stopped keys in memory no new rows are read. */
const STOPPED_KEYS_MAX = 100_000
/** Pauses after a connection that failed again before it confirmed anything. */
const FLAPPING = { minMs: 50, maxMs: 30_000 }
/** After so many of them, one message is sent at a time: a broker may end the connection for a message without a word. */
const FLAPS_MAX = 5

/** Why an ownership ended. */
export type LaneEnd = 'released' | 'lost'

export class Lane {
  readonly #settings: RelaySettings
  readonly #publisher: Publisher
  readonly #own: OwnLease
  readonly #window: Window
  readonly #sender: Sender
  readonly #alone: Alone
  readonly #aside: AsideRows
  readonly #silent: SilentTopics
  readonly #wake = new Wake()
  #stopAt: number | undefined
  readonly #readLimit: ReadLimit
  /** The last turn was for parked rows. */
  #hasRetried = false
  /** The last read was slow, or may have been: the next one is timed by itself. */
  #readsSlowly = false
  /** Whether there may be rows that we have not read. */
  #mayHaveMore = true
  #pollAt = 0
  #idlePolls = 0
  /** When the first of the confirmed rows was confirmed. */
  #confirmedAt = 0
  #disconnects = 0
  #resumeAt = 0
  /** Since when the connection is not open. */
  #closedSince: number | undefined

  constructor(settings: RelaySettings, publisher: Publisher, lease: LaneLease, deaths: number, acquiredAt: number) {
    this.#settings = settings
    this.#publisher = publisher
    this.#readLimit = new ReadLimit(settings.batchMax)
    const { store, leaseMs, windowMax } = settings
    const own = new OwnLease(settings, lease, acquiredAt)
    const silent = new SilentTopics(settings.backoff)
    const window = new Window(settings.strictOrder, silent)
    const sender = new Sender(settings, {
      own,
      window,
      publisher,
      confirmed: () => this.#onConfirmed(),
      changed: () => this.#wake.ring(),
    })
    this.#own = own
    this.#window = window
    this.#silent = silent
    this.#sender = sender
    this.#alone = new Alone({ store, leaseMs, own, window, sender }, deaths, windowMax)
    const returned = () => {
      this.#mayHaveMore = true
    }
    this.#aside = new AsideRows(settings, { own, window, alone: this.#alone, returned })
  }

  get lease(): LaneLease {
    return this.#own.lease
  }

  /** Something was committed, or the connection changed. */
  ring(): void {
    this.#mayHaveMore = true
    this.#idlePolls = 0
    this.#wake.ring()
  }

  /** Nothing of ours is under way. */
  get isIdle(): boolean {
    return this.#window.isEmpty && !this.#mayHaveMore
  }

  /** Ends after what is in flight is settled; the lane is handed back. */
  stop(): void {
    this.#stopAt ??= performance.now() + this.#settings.stopTimeoutMs
    this.#wake.ring()
  }

  /** Runs until the lane is lost or `stop` was called. Never rejects. */
  async run(): Promise<LaneEnd> {
    while (!this.#own.isLost && !this.#hasEnded()) {
      const busy = await this.#guarded(() => this.#turn())
      if (!busy && !this.#own.isLost && !this.#hasEnded()) await this.#sleep()
    }
    if (this.#own.isLost) return 'lost'
    const released = await this.#settings.store.release(this.lease).catch(() => 'lost' as const)
    return released === 'done' ? 'released' : 'lost'
  }

  #hasEnded(): boolean {
    if (this.#stopAt === undefined) return false
    const { flights, confirmed, hasAside } = this.#window
    return (flights === 0 && confirmed === 0 && !hasAside) || performance.now() > this.#stopAt
  }

  /** The most urgent step. @returns whether there was one. */
  async #turn(): Promise<boolean> {
    const window = this.#window
    const now = performance.now()
    if (window.hasAside) {
      await this.#aside.move()
      return true
    }
    if (now > this.#own.renewAt) return this.#renew()
    // Settled before the next row is claimed: a row that is sent again after a death would take the claims from the
    // one that killed, and that one would never be found (I15).
    if (this.#alone.left > 0 && window.confirmed > 0) return this.#settle()
    if (!this.#mayWork(now)) return window.confirmed > 0 ? this.#settle() : this.#recover(now)
    if (now >= this.#aside.keysAt) {
      await this.#aside.refreshKeys()
      return true
    }
    if (this.#own.isUndurable) return window.confirmed > 0 ? this.#settle() : this.#renew()
    // By turns with the others: thousands may be due at once.
    const mayRetry = now >= this.#aside.dueAt && this.#mayRetry && !this.#hasRetried
    this.#hasRetried = false
    if (mayRetry && (await this.#retryParked())) return true
    // Sending takes no trip: the broker does not wait for the database.
    if (await this.#send()) return true
    if (this.#shouldRead()) {
      return window.confirmed > 0 && !this.#readsSlowly && this.#alone.left === 0
        ? this.#settleAndRead()
        : this.#readAhead()
    }
    return window.confirmed > 0 && this.#mustSettle(now) ? this.#settle() : false
  }

  /** Confirmed rows wait a little for company, unless nothing more can be confirmed. */
  #mustSettle(now: number): boolean {
    const { confirmed, flights } = this.#window
    return flights === 0 || confirmed >= this.#settings.batchMax || now >= this.#confirmedAt + SETTLE_DELAY_MS
  }

  /** Whether rows may be read and sent. */
  #mayWork(now: number): boolean {
    if (this.#stopAt !== undefined) return false
    if (this.#publisher.state.kind !== 'open') {
      this.#closedSince ??= now
      return false
    }
    this.#closedSince = undefined
    return this.#window.disconnected === undefined
  }

  /** The connection failed: nothing counts, the lane waits, then starts again from the lowest row (B55, R29). */
  async #recover(now: number): Promise<boolean> {
    if (this.#stopAt !== undefined) {
      this.#window.dropAhead()
      return false
    }
    if (this.#window.flights > 0) return false
    // Somebody else may reach the broker: a lane is not kept by an owner that cannot publish (B63).
    if (this.#closedSince !== undefined) {
      if (now > this.#closedSince + this.#settings.leaseMs) this.stop()
      return false
    }
    if (this.#resumeAt === 0) {
      this.#disconnects += 1
      this.#resumeAt = this.#disconnects === 1 ? now : now + backoffMs(this.#disconnects - 1, FLAPPING)
      if (this.#alone.left > 0) {
        return this.#own.answered(await this.#alone.unclaim(), now)
      }
    }
    if (now < this.#resumeAt) return false
    this.#resumeAt = 0
    this.#window.reconnected()
    this.#mayHaveMore = true
    this.#aside.lookAgain()
    return true
  }

  /** Connections are made and end before they confirm anything. */
  get #isFlapping(): boolean {
    return this.#disconnects > FLAPS_MAX
  }

  /** One of the parked rows may be what ends the connections: others show first that one holds. */
  get #mayRetry(): boolean {
    return !this.#isFlapping || (this.#window.ahead === 0 && !this.#shouldRead())
  }

  get #sendsSingly(): boolean {
    return this.#alone.left > 0 || this.#isFlapping
  }

  #shouldRead(): boolean {
    const { batchMax, bytesMax } = this.#settings
    const { ahead, flights, bytes, stoppedKeys } = this.#window
    if (!this.#mayHaveMore || stoppedKeys >= STOPPED_KEYS_MAX) return false
    if (this.#alone.left > 0) return ahead === 0 && flights === 0
    return ahead < batchMax && bytes < bytesMax
  }

  async #readAhead(): Promise<boolean> {
    this.#mayHaveMore = false
    const started = performance.now()
    const reading = this.#nextRead()
    const { inFlight, limit, bytesMax } = reading
    const result = await this.#settings.store.read(this.lease.lane, inFlight, limit, bytesMax)
    const ms = performance.now() - started
    if (this.#readLimit.took(ms)) this.#settings.emit({ event: 'slowRead', lane: this.lease.lane, ms: Math.round(ms) })
    this.#readsSlowly = false
    if (result.rows.length > 0) this.#take(result, limit)
    else if (this.#alone.left > 0 && this.#window.isEmpty) {
      // Nothing is left that could have killed an owner.
      this.#alone.end()
      return this.#renew(true)
    }
    return true
  }

  #nextRead(): NextRead {
    const room = Math.max(1, this.#settings.bytesMax - this.#window.bytes)
    return { inFlight: this.#window.held(), limit: this.#readLimit.rows, bytesMax: room }
  }

  #take({ rows, durable, more }: ReadResult, limit: number): void {
    // A ring in the meantime has set it already.
    this.#mayHaveMore ||= rows.length >= limit || more === true
    if (rows.length === 0) return
    this.#idlePolls = 0
    this.#own.hasRead(durable)
    this.#window.take(rows)
  }

  /** Sends what may be sent. @returns whether anything was done. */
  async #send(): Promise<boolean> {
    const window = this.#window
    const room = this.#settings.windowMax - window.flights
    if (window.ahead === 0 || room <= 0) return false
    if (!this.#own.mayPublish()) return this.#renew()
    if (this.#alone.left > 0) {
      if (window.flights > 0) return false
      const [row] = window.sendable(1)
      if (row !== undefined) await this.#alone.send(row, this.#isFlapping)
      return row !== undefined || window.hasAside
    }
    const now = performance.now()
    if (this.#isFlapping) {
      const [row] = window.flights > 0 ? [] : window.sendable(1)
      if (row !== undefined) this.#sendUnlessSilent(row, now, true)
      return row !== undefined || window.hasAside
    }
    const rows = window.sendable(Math.min(room, this.#settings.batchMax))
    const { stops } = window
    for (const row of rows) {
      // A row of this very batch may have stopped its key.
      if (window.stops === stops || !window.divert(row)) this.#sendUnlessSilent(row, now)
    }
    return rows.length > 0 || window.hasAside
  }

  #sendUnlessSilent(row: PendingRow, now: number, suspect: boolean = false): void {
    const holdMs = this.#silent.holdMs(row.topic, now, this.#settings.publishTimeoutMs)
    if (holdMs > 0) this.#window.postpone(row, holdMs)
    else this.#sender.send(row, now, suspect)
  }

  /** Called for every message: wakes the loop only when it has a reason to look. */
  #onConfirmed(): void {
    this.#disconnects = 0
    const { confirmed, flights, hasAside } = this.#window
    const { batchMax, windowMax, strictOrder } = this.#settings
    if (confirmed === 1) this.#confirmedAt = performance.now()
    if (flights === 0 || confirmed === batchMax || flights === windowMax - batchMax || hasAside || strictOrder) {
      this.#wake.ring()
    }
  }

  async #retryParked(): Promise<boolean> {
    const single = this.#sendsSingly
    if (single && this.#window.flights > 0) return false
    if (!this.#own.mayPublish()) return this.#renew()
    const at = performance.now()
    const rows = await this.#aside.due(single)
    if (!this.#mayWork(performance.now())) {
      this.#aside.lookAgain()
      return true
    }
    for (const row of rows) {
      if (this.#alone.left > 0) await this.#alone.send(row, this.#isFlapping)
      else this.#sendUnlessSilent(row, at, this.#isFlapping)
    }
    this.#hasRetried = rows.length > 0
    return rows.length > 0
  }

  async #settle(): Promise<boolean> {
    const { store, leaseMs, history } = this.#settings
    const batch = this.#window.toSettle(SETTLE_MAX)
    const at = performance.now()
    const progress = this.#alone.left <= batch.length
    if (this.#own.answered(await store.settle(this.lease, leaseMs, batch, { history, progress }), at))
      this.#settled(batch)
    return true
  }

  /** Both in one trip and one write to the log, which also makes durable what is read. */
  async #settleAndRead(): Promise<boolean> {
    const { store, leaseMs, history } = this.#settings
    const batch = this.#window.toSettle(SETTLE_MAX)
    this.#mayHaveMore = false
    const at = performance.now()
    const reading = this.#nextRead()
    const result = await store.settleAndRead(this.lease, leaseMs, batch, { history, progress: true }, reading)
    if (!this.#own.answered(result.kind, at)) return true
    this.#settled(batch)
    this.#take(result, reading.limit)
    // Which of the two was slow is not known: the next read goes alone.
    this.#readsSlowly = performance.now() - at > SLOW_READ_MS || this.#readLimit.isRaised
    return true
  }

  #settled(batch: readonly number[]): void {
    this.#alone.settled(batch.length)
    this.#window.settled(batch)
    this.#confirmedAt = performance.now()
    this.#settings.emit({ event: 'published', lane: this.lease.lane, count: batch.length })
  }

  async #renew(settled = false): Promise<boolean> {
    const at = performance.now()
    const { kind, wanted } = await this.#settings.store.renew(this.lease, this.#settings.leaseMs, settled)
    if (this.#own.answered(kind, at) && wanted) this.stop()
    return true
  }

  /** Runs a step; a store that cannot be asked is waited for, until the lease must be taken for lost. */
  async #guarded(step: () => Promise<boolean>): Promise<boolean> {
    try {
      return await step()
    } catch (error) {
      await this.#own.failed(error)
      this.#mayHaveMore = true
      return true
    }
  }

  /** Until rung, or until the next thing is due by the clock. */
  async #sleep(): Promise<void> {
    const { pollMs, leaseMs } = this.#settings
    const now = performance.now()
    if (this.#window.isEmpty && this.#pollAt <= now) {
      this.#pollAt = now + idlePollMs(pollMs, this.#idlePolls)
      this.#idlePolls += 1
    } else if (this.#pollAt <= now) {
      this.#pollAt = now + pollMs
    }
    const times = [this.#pollAt, this.#own.renewAt + 1]
    if (this.#window.confirmed > 0) times.push(this.#confirmedAt + SETTLE_DELAY_MS)
    if (this.#stopAt !== undefined) times.push(this.#stopAt + 1)
    else if (this.#resumeAt > 0) times.push(this.#resumeAt)
    else if (this.#window.disconnected === undefined && this.#publisher.state.kind === 'open') {
      const { keysAt, dueAt } = this.#aside
      times.push(keysAt, this.#sendsSingly && this.#window.flights > 0 ? this.#pollAt : dueAt)
    } else if (this.#closedSince !== undefined) times.push(this.#closedSince + leaseMs + 1)
    await this.#wake.sleep(Math.max(1, Math.min(...times) - now))
    // A poll looks for rows that nobody rang for.
    if (performance.now() >= this.#pollAt) this.#mayHaveMore = true
  }
}
