/**
 * Reconnecting link: one connection to a broker, made again with backoff whenever it is lost. There is one loop, so two attempts never
 * overlap.
 *
 * @module
 */

import { setMaxListeners } from 'node:events'
import { ConditionWaiters } from '../../../contracts/broker/condition-waiters.ts'
import type { ConnectionState } from '../../../contracts/broker/contract.ts'
import { type Backoff, backoffMs, bounded, pause } from '../../../shared/waiting.ts'
import { callApart, reasonOf } from './error-text.ts'

const OPEN_TIMEOUT_MS = 10_000
const CLOSE_TIMEOUT_MS = 5_000
const RECONNECT: Backoff = { minMs: 100, maxMs: 10_000 }
/** A connection that stayed open this long begins its backoff anew. */
const STABLE_MS = 30_000
export const CLOSED_BY_USER = 'closed by its user'

/** The life of one connection. After it has ended, `lose` and `block` do nothing. */
export interface Session {
  /** Aborts when the connection is given up. */
  readonly signal: AbortSignal
  /** Gives the connection up. The link closes it, and makes another one. */
  lose(reason: string): void
  /** The broker takes no messages for this reason; undefined when it does again. */
  block(reason: string | undefined): void
  /** Shows a risky setting of the broker in `health()`. It outlives the session; a later one of its kind replaces it, or undefined. */
  warn(kind: string, warning: string | undefined): void
}

export interface Connector<Connection> {
  /** Connects, and checks what can be checked. If it rejects, it has closed what it opened. */
  connect(session: Session): Promise<Connection>
  /** Called once for each connection, also for one that arrives too late. Its errors are ignored. */
  close(connection: Connection): Promise<unknown>
  /** Time limit of `connect`, milliseconds. Default 10_000. */
  readonly openTimeoutMs?: number | undefined
  /** Backoff between attempts to connect. Default 100 to 10_000 ms. */
  readonly reconnect?: Backoff | undefined
}

export interface LinkListener {
  onState?(state: ConnectionState): void
  /** Called once for each session, also if its `connect` has failed, before the connection is closed. */
  onLost?(reason: string): void
}

export interface Open<Connection> {
  readonly connection: Connection
  readonly session: Session
}

/** Keeps one connection to a broker, and reconnects with backoff after it is lost. */
export class Link<Connection> {
  readonly #connector: Connector<Connection>
  readonly #listener: LinkListener
  readonly #stopping = new AbortController()
  readonly #gate = new ConditionWaiters()
  readonly #warnings = new Map<string, string>()
  readonly #finished: Promise<void>
  #state: ConnectionState = { kind: 'closed', reason: 'connecting' }
  #session: Session | undefined
  #open: Open<Connection> | undefined
  #blocked: string | undefined
  #failures = 0

  constructor(connector: Connector<Connection>, listener: LinkListener) {
    this.#connector = connector
    this.#listener = listener
    // The caller's constructor ends before any callback runs.
    this.#finished = Promise.resolve().then(() => this.#run())
  }

  get state(): ConnectionState {
    return this.#state
  }

  /** Undefined while there is no connection. */
  get open(): Open<Connection> | undefined {
    return this.#open
  }

  /** The connection has carried a message, so the next one is made without delay. */
  healthy(): void {
    this.#failures = 0
  }

  /** Resolves when the link is open and not blocked. Rejects with the signal's reason, or after `stop`. */
  opened(signal: AbortSignal): Promise<void> {
    return this.#gate.until(() => {
      if (this.#stopping.signal.aborted) throw new Error('it is closed')
      return this.#state.kind === 'open'
    }, signal)
  }

  /** Closes the connection permanently, within a bound. */
  stop(): Promise<void> {
    this.#stopping.abort()
    this.#session?.lose(CLOSED_BY_USER)
    this.#set({ kind: 'closed', reason: CLOSED_BY_USER })
    return this.#finished
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopping
    const { reconnect = RECONNECT } = this.#connector
    while (!signal.aborted) {
      await this.#serve()
      if (this.#failures > 0) await pause(backoffMs(this.#failures, reconnect), signal)
      this.#failures += 1
    }
  }

  async #serve(): Promise<void> {
    const { openTimeoutMs = OPEN_TIMEOUT_MS } = this.#connector
    const session = this.#begin()
    const ended = new Promise<void>((resolve) => session.signal.addEventListener('abort', () => resolve()))
    const timer = setTimeout(() => session.lose(`no connection within ${openTimeoutMs} ms`), openTimeoutMs)
    const connecting = (async () => await this.#connector.connect(session))()
    const made = await Promise.race([connecting.then((connection) => ({ connection })), ended]).catch(
      (error: unknown) => session.lose(reasonOf(error)),
    )
    clearTimeout(timer)
    if (made === undefined) return void connecting.then((late) => this.#close(late)).catch(() => {})
    if (!session.signal.aborted) {
      const openedAtMs = performance.now()
      this.#open = { connection: made.connection, session }
      this.#show()
      await ended
      if (performance.now() - openedAtMs > STABLE_MS) this.healthy()
    }
    await this.#close(made.connection)
  }

  #begin(): Session {
    const ending = new AbortController()
    // Each request in flight may listen.
    setMaxListeners(0, ending.signal)
    const session: Session = {
      signal: ending.signal,
      lose: (reason) => {
        if (this.#session !== session) return
        this.#session = undefined
        this.#open = undefined
        this.#set({ kind: 'closed', reason })
        ending.abort(new Error(reason))
        callApart(() => this.#listener.onLost?.(reason), undefined)
      },
      block: (reason) => {
        if (this.#session !== session) return
        this.#blocked = reason
        this.#show()
      },
      warn: (kind, warning) => {
        if (warning === undefined) this.#warnings.delete(kind)
        else this.#warnings.set(kind, warning)
        this.#show()
      },
    }
    this.#session = session
    this.#blocked = undefined
    return session
  }

  async #close(connection: Connection): Promise<void> {
    await bounded((async () => await this.#connector.close(connection))(), CLOSE_TIMEOUT_MS).catch(() => {})
  }

  #show(): void {
    if (this.#open === undefined) return
    const warning = this.#warnings.size === 0 ? undefined : [...this.#warnings.values()].join(' ')
    this.#set(this.#blocked === undefined ? { kind: 'open', warning } : { kind: 'blocked', reason: this.#blocked })
  }

  #set(state: ConnectionState): void {
    const isSame = JSON.stringify(this.#state) === JSON.stringify(state)
    this.#state = state
    if (!isSame) callApart(() => this.#listener.onState?.(state), undefined)
    this.#gate.wake()
  }
}
