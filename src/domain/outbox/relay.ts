/**
 * Relay: publishes what was committed, lane by lane, each lane by one fenced owner at a time.
 *
 * Reading order: this file (which lanes are ours), ./lane.ts (one ownership), ./window.ts (its decisions), the store.
 *
 * @module
 */

import type { ConnectionState, Publisher } from '../../contracts/broker/contract.ts'
import type { BellListener, PendingView } from '../../contracts/store/outbox.ts'
import { randomUUID } from '../../shared/crypto.ts'
import { isOnceError } from '../../shared/errors.ts'
import { refuseBound, waitOptions } from '../../shared/options.ts'
import { lookAgainMs, pause } from '../../shared/waiting.ts'
import { Wake } from '../../shared/wake.ts'
import type { RelayEvent } from './events.ts'
import { Lane } from './lane.ts'
import type { RelaySettings } from './relay-options.ts'

/** The state of a relay. */
export interface RelayHealth {
  readonly state: 'stopped' | 'running' | 'disconnected' | 'storeUnavailable' | 'stopping'
  /** Why no messages are published, in one line. */
  readonly reason: string | undefined
  /** Lanes that this relay publishes. */
  readonly lanes: readonly number[]
  /** Messages that are not published yet; undefined if the database is not available. */
  readonly pending: PendingView | undefined
}

export interface Relay {
  /**
   * Starts the relay. Resolves when it runs, even if the broker or the database is not available yet.
   *
   * @throws {OnceError} Errors that waiting cannot solve, such as SCHEMA_MISSING.
   * @throws {TypeError} Listeners use this outbox, and `once.listen` was not given the broker.
   */
  start(): Promise<void>
  /**
   * Waits until no message is left that can be published now. Messages that wait for their next attempt do not count. A
   * relay must be running, in this process or another one.
   *
   * @throws The reason of the signal if it aborts.
   * @throws {TypeError} The argument is neither a signal nor `{ signal }`.
   */
  drain(bound?: AbortSignal | { readonly signal?: AbortSignal | undefined }): Promise<void>
  /** Reads no new messages, waits up to `stopTimeoutMs` for confirmations and releases its lanes for other relays. */
  stop(): Promise<void>
  health(): Promise<RelayHealth>
}

/** Decides where the messages of a relay go besides its broker. */
export interface Routing {
  /** @throws {TypeError} This relay must not start. */
  check(): Promise<void>
  /** The publisher for a lane that the relay is about to take; undefined if it must take none. */
  publisherFor(publisher: Publisher, timeoutMs: number): Promise<Publisher | undefined>
}

const DIRECT: Routing = { check: async () => {}, publisherFor: async (publisher) => publisher }

/** How often a drain looks whether it is over, milliseconds. */
const DRAIN_POLL_MS = 20
/** A takeover is tried this long after the lease of the other owner ends, milliseconds. */
const TAKEOVER_LAG_MS = 20

export class RunningRelay implements Relay {
  readonly #settings: RelaySettings
  readonly #routing: Routing
  readonly #owner: string = randomUUID()
  readonly #lanes: Map<number, { readonly lane: Lane; readonly ended: Promise<void> }> = new Map()
  readonly #manager = new Wake()
  #publisher: Publisher | undefined
  #bell: BellListener | undefined
  #starting: Promise<void> | undefined
  #managing: Promise<void> | undefined
  #stopping: Promise<void> | undefined
  /** What the last of `start` and `stop` has asked for: they may come while the one before is under way. */
  #wanted = false
  #stop = new AbortController()
  #storeReason: string | undefined
  #storeToldAway = false
  /** The last state that an event told. */
  #told: ConnectionState['kind'] | undefined
  #connection: ConnectionState = { kind: 'closed', reason: 'not started' }

  constructor(settings: RelaySettings, routing: Routing = DIRECT) {
    this.#routing = routing
    this.#settings = { ...settings, emit: (event) => this.#emit(event, settings.emit) }
  }

  async start(...given: readonly never[]): Promise<void> {
    refuseBound('relay.start', given, 'call relay.stop() to stop it')
    this.#wanted = true
    this.#starting ??= this.#begin().finally(() => {
      this.#starting = undefined
    })
    await this.#starting
  }

  async #begin(): Promise<void> {
    do {
      if (this.#stopping !== undefined) await this.#stopping
      if (!this.#wanted || this.#managing !== undefined) return
      this.#stop = new AbortController()
      this.#stopping = undefined
      await this.#refuseUnusableStore()
    } while (this.#stop.signal.aborted)
    const { broker, publishTimeoutMs, store, emit } = this.#settings
    this.#publisher = broker.openPublisher({ publishTimeoutMs, onState: (state) => this.#onState(state) })
    this.#connection = this.#publisher.state
    this.#told = undefined
    this.#bell = store.bell.listen(
      () => this.#ringLanes(),
      (state) =>
        emit({
          kind: 'bell',
          hearing: state.kind === 'hearing',
          ...(state.kind === 'deaf' ? { reason: state.reason } : {}),
        }),
    )
    this.#managing = this.#manage(this.#publisher)
  }

  async drain(bound?: AbortSignal | { readonly signal?: AbortSignal | undefined }): Promise<void> {
    const { signal } = waitOptions('relay.drain', bound, ['signal'])
    for (;;) {
      signal?.throwIfAborted()
      if ([...this.#lanes.values()].every(({ lane }) => lane.isIdle)) {
        const { oldestMs } = await this.#settings.store.pending()
        if (oldestMs === null) return
        this.#ringLanes()
      }
      await pause(DRAIN_POLL_MS, signal)
    }
  }

  async stop(...given: readonly never[]): Promise<void> {
    refuseBound('relay.stop', given, 'set stopTimeoutMs of once.relay instead')
    this.#wanted = false
    this.#stopping ??= this.#end()
    await this.#stopping
  }

  async health(): Promise<RelayHealth> {
    const pending = await this.#settings.store.pending().catch(() => undefined)
    return { ...this.#state(), lanes: [...this.#lanes.keys()].sort((a, b) => a - b), pending }
  }

  #state(): Pick<RelayHealth, 'state' | 'reason'> {
    if (this.#stopping !== undefined && this.#managing !== undefined) return { state: 'stopping', reason: undefined }
    if (this.#managing === undefined) return { state: 'stopped', reason: undefined }
    if (this.#storeReason !== undefined) return { state: 'storeUnavailable', reason: this.#storeReason }
    if (this.#connection.kind !== 'open') return { state: 'disconnected', reason: this.#connection.reason }
    return { state: 'running', reason: undefined }
  }

  /** A database without our tables is told to whoever starts the relay, not to an `onEvent` that may not be there. */
  async #refuseUnusableStore(): Promise<void> {
    try {
      await this.#settings.store.lanes()
      await this.#routing.check()
    } catch (error) {
      if (error instanceof TypeError || (isOnceError(error) && !error.retryable)) throw error
    }
  }

  async #end(): Promise<void> {
    this.#stop.abort()
    this.#manager.ring()
    for (const { lane } of this.#lanes.values()) lane.stop()
    await this.#managing
    await Promise.all([...this.#lanes.values()].map(({ ended }) => ended))
    await this.#bell?.close()
    await this.#publisher?.close()
    this.#publisher = undefined
    this.#bell = undefined
    this.#managing = undefined
  }

  /** Takes lanes that are free, asks for one when others have more than their share, until stopped. */
  async #manage(publisher: Publisher): Promise<void> {
    const { signal } = this.#stop
    let failures = 0
    while (!signal.aborted) {
      let sleepMs: number
      try {
        sleepMs = await this.#takeLanes(publisher)
        failures = 0
        this.#storeReason = undefined
      } catch (error) {
        failures += 1
        sleepMs = lookAgainMs(failures, this.#settings.pollMs)
        this.#storeReason = isOnceError(error) ? error.code : 'unknown'
        this.#settings.emit({ kind: 'storeUnavailable', reason: this.#storeReason })
      }
      if (!signal.aborted) await this.#manager.sleep(sleepMs)
    }
  }

  /** @returns when to look again, milliseconds. */
  async #takeLanes(publisher: Publisher): Promise<number> {
    const { store, leaseMs, pollMs } = this.#settings
    let nextMs = pollMs * (0.75 + Math.random() / 2)
    // A relay that cannot publish owns nothing: somebody else may reach the broker (B63). Its opening rings us.
    if (publisher.state.kind !== 'open') return nextMs
    const route = () => this.#routing.publisherFor(publisher, this.#settings.publishTimeoutMs)
    const lanes = await store.lanes()
    this.#settings.emit({ kind: 'storeAvailable' })
    for (const { lane, leaseLeftMs } of lanes) {
      if (this.#stop.signal.aborted) return 0
      if (this.#lanes.has(lane)) continue
      if (leaseLeftMs > 0) {
        nextMs = Math.min(nextMs, leaseLeftMs + TAKEOVER_LAG_MS)
        continue
      }
      const routed = await route()
      if (routed === undefined) return nextMs
      const at = performance.now()
      const result = await store.acquire(lane, this.#owner, leaseMs)
      if (result.kind === 'acquired')
        this.#own(new Lane(this.#settings, routed, result.lease, result.deaths, at), result.deaths)
      else if (result.kind === 'held') nextMs = Math.min(nextMs, result.retryAfterMs + TAKEOVER_LAG_MS)
      else this.#settings.emit({ kind: 'laneForeign', lane })
    }
    const others = lanes.filter(({ owner }) => owner !== null && owner !== this.#owner)
    if (others.length >= this.#lanes.size + 2 && (await route()) !== undefined)
      await store.askForLane(this.#owner, pollMs * 5)
    return Math.max(1, nextMs)
  }

  #own(lane: Lane, deaths: number): void {
    const { emit } = this.#settings
    const { lane: number, fence } = lane.lease
    emit({ kind: 'laneAcquired', lane: number, fence, deaths })
    const ended = lane.run().then((end) => {
      this.#lanes.delete(number)
      emit({ kind: end === 'lost' ? 'laneLost' : 'laneReleased', lane: number, fence })
      this.#manager.ring()
    })
    this.#lanes.set(number, { lane, ended })
    if (this.#stop.signal.aborted) lane.stop()
  }

  /** The lanes and this loop meet the same outage of the store: it is told once, and its end once. */
  #emit(event: RelayEvent, emit: RelaySettings['emit']): void {
    if (event.kind === 'storeUnavailable' || event.kind === 'storeAvailable') {
      const isAway = event.kind === 'storeUnavailable'
      if (this.#storeToldAway === isAway) return
      this.#storeToldAway = isAway
    }
    emit(event)
  }

  #ringLanes(): void {
    for (const { lane } of this.#lanes.values()) lane.ring()
  }

  #onState(state: ConnectionState): void {
    const before = this.#told
    this.#connection = state
    this.#told = state.kind
    // The first failure counts as news too: a relay that never got through must say so (B63).
    if (state.kind === before) return
    this.#settings.emit(state.kind === 'open' ? { kind: 'connected' } : { kind: 'disconnected', reason: state.reason })
    this.#ringLanes()
    this.#manager.ring()
  }
}
