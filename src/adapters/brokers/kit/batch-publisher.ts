/**
 * A publisher for clients that send a list of messages and resolve with the answer. It collects the messages of one turn, and
 * never has two requests in flight for one destination and ordering key, because the second could overtake the first. (I8)
 *
 * @module
 */

import type {
  ConnectionState,
  OutgoingMessage,
  Publisher,
  PublisherOptions,
  PublishResult,
} from '../../../contracts/broker/contract.ts'
import { microtask } from '../../../shared/fake-timer-safe-waits.ts'
import { integerOption } from '../../../shared/options.ts'
import { reasonOf } from './error-text.ts'
import { CLOSED_BY_USER, type Connector, Link, type Open } from './reconnecting-link.ts'
import { settleSoon, type Ticket, Unconfirmed } from './unconfirmed.ts'

export interface Encoded<Wire> {
  /** The message as the client takes it. */
  readonly wire: Wire
  /** A topic or queue. Messages of one request have the same. */
  readonly destination: string
  /** Counts against `batchBytesMax`. */
  readonly bytes: number
}

export interface Sender<Connection, Wire> extends Connector<Connection> {
  /** Throws, with a message that quotes no content, if the message can never be sent. */
  encode(message: OutgoingMessage): Encoded<Wire>
  /**
   * Returns one result for each message, in their order. A rejection or a result `disconnected` gives the connection up, with
   * all unconfirmed messages: they must not overtake one that will be sent again. After such a result, the other requests to
   * that destination may still end.
   */
  send(
    connection: Connection,
    batch: readonly Wire[],
    request: { readonly destination: string; readonly signal: AbortSignal },
  ): Promise<readonly PublishResult[]>
  /**
   * True if the client never repeats a request by itself. Otherwise a message with `atMostOnce` is refused, and the
   * broker needs `refusesAtMostOnce`.
   */
  readonly sendsOnce: boolean
  readonly batchMax: number
  /** A larger message travels alone. */
  readonly batchBytesMax: number
  /** Requests in flight for one destination. Default 1, which also keeps the order of messages without a key. */
  readonly requestsMax?: number | undefined
}

interface Entry<Wire> extends Ticket, Encoded<Wire> {
  readonly key: string | null
  readonly position: number
  request: Request<Wire> | undefined
}

interface Request<Wire> {
  readonly entries: readonly Entry<Wire>[]
  readonly ending: AbortController
}

interface Destination<Wire> {
  waiting: Entry<Wire>[]
  readonly requests: Set<Request<Wire>>
  /** Its last request that has ended was answered. */
  isAnswering?: boolean
}

const RETRIES = "it is sent at most once, and this broker's client repeats requests by itself"
const OVERTAKEN = 'not confirmed in time, and later messages were: its destination does not answer'
/** The relay sends it again and counts no attempt. With `isWithheld` it does not warn of the broker either. */
const NOT_SENT: PublishResult & { readonly isWithheld: true } = {
  kind: 'disconnected',
  reason: 'not sent, because earlier messages for its destination took most of its time',
  isWithheld: true,
}

/** Use it as `openPublisher: (options) => batchPublisher(sender, options)`. */
export function batchPublisher<Connection, Wire>(
  sender: Sender<Connection, Wire>,
  options: PublisherOptions,
): Publisher {
  return new BatchPublisher(sender, options)
}

class BatchPublisher<Connection, Wire> implements Publisher {
  readonly #sender: Sender<Connection, Wire>
  readonly #link: Link<Connection>
  readonly #unconfirmed: Unconfirmed<Entry<Wire>>
  readonly #destinations = new Map<string, Destination<Wire>>()
  #positions = 0
  #confirmedPosition = 0
  #willFlush = false
  /**
   * Set from a result `disconnected` until the other requests of its destination have ended; nothing is sent meanwhile. A throttling
   * broker takes some of their messages, and without those confirms the same ones would be sent again and again.
   */
  #failed: { readonly to: Destination<Wire>; readonly reason: string } | undefined
  #closing: Promise<void> | undefined

  constructor(sender: Sender<Connection, Wire>, { publishTimeoutMs, onState }: PublisherOptions) {
    integerOption('publishTimeoutMs', publishTimeoutMs, { min: 1, max: 3_600_000, default: 10_000 })
    this.#sender = sender
    this.#unconfirmed = new Unconfirmed(publishTimeoutMs, (overdue, reason) => this.#onOverdue(overdue, reason))
    this.#link = new Link(sender, {
      onState: (state) => {
        this.#flushSoon()
        onState?.(state)
      },
      onLost: (reason) => this.#giveUpAll(reason),
    })
  }

  get state(): ConnectionState {
    return this.#link.state
  }

  publish(message: OutgoingMessage, settled: (result: PublishResult) => void): void {
    const { state } = this.#link
    if (state.kind !== 'open' || this.#closing !== undefined) {
      return settleSoon(settled, {
        kind: 'disconnected',
        reason: state.kind === 'open' ? CLOSED_BY_USER : state.reason,
      })
    }
    if (message.atMostOnce === true && !this.#sender.sendsOnce) {
      return settleSoon(settled, { kind: 'refused', reason: RETRIES })
    }
    try {
      this.#accept(this.#sender.encode(message), message.orderingKey, settled)
    } catch (error) {
      settleSoon(settled, { kind: 'invalid', reason: reasonOf(error) })
    }
  }

  ready(signal: AbortSignal): Promise<void> {
    return this.#link.opened(signal)
  }

  close(): Promise<void> {
    this.#closing ??= this.#unconfirmed.emptied().then(() => this.#link.stop())
    return this.#closing
  }

  #accept({ wire, destination, bytes }: Encoded<Wire>, key: string | null, settled: Ticket['settled']): void {
    this.#positions += 1
    const { deadlineMs } = this.#unconfirmed
    const entry = { wire, destination, bytes, key, settled, deadlineMs, position: this.#positions, request: undefined }
    this.#unconfirmed.add(entry)
    const known = this.#destinations.get(destination)
    if (known === undefined) this.#destinations.set(destination, { waiting: [entry], requests: new Set() })
    else known.waiting.push(entry)
    this.#flushSoon()
  }

  #flushSoon(): void {
    if (this.#willFlush) return
    this.#willFlush = true
    microtask(() => this.#flush())
  }

  #flush(): void {
    this.#willFlush = false
    const { open } = this.#link
    if (open === undefined || this.#failed !== undefined || this.#link.state.kind === 'blocked') return
    for (const [name, destination] of this.#destinations) {
      while (destination.requests.size < (this.#sender.requestsMax ?? 1)) {
        const entries = this.#nextBatch(destination)
        const [oldest] = entries
        if (oldest === undefined) break
        // Waiting here is not the broker's silence. The later messages go back too, or they would overtake these. (I8)
        if (destination.isAnswering === true && this.#unconfirmed.isLate(oldest)) {
          for (const entry of [...entries, ...destination.waiting.splice(0)]) this.#unconfirmed.settle(entry, NOT_SENT)
          break
        }
        void this.#send(open, name, destination, { entries, ending: new AbortController() })
      }
      if (destination.requests.size === 0) this.#destinations.delete(name)
    }
  }

  #nextBatch(destination: Destination<Wire>): Entry<Wire>[] {
    const { batchMax, batchBytesMax } = this.#sender
    const busyKeys = new Set(
      [...destination.requests].flatMap(({ entries }) => entries.flatMap(({ key }) => key ?? [])),
    )
    const batch: Entry<Wire>[] = []
    let bytes = 0
    let isFull = false
    destination.waiting = destination.waiting.filter((entry) => {
      if (isFull || (entry.key !== null && busyKeys.has(entry.key))) return true
      if (!this.#unconfirmed.has(entry)) return false
      bytes += entry.bytes
      isFull = batch.length === batchMax || (batch.length > 0 && bytes > batchBytesMax)
      if (!isFull) batch.push(entry)
      return isFull
    })
    return batch
  }

  async #send(open: Open<Connection>, name: string, to: Destination<Wire>, request: Request<Wire>): Promise<void> {
    const { entries, ending } = request
    to.requests.add(request)
    for (const entry of entries) entry.request = request
    try {
      const batch = entries.map(({ wire }) => wire)
      const results = await this.#sender.send(open.connection, batch, { destination: name, signal: ending.signal })
      to.isAnswering ||= !ending.signal.aborted
      if (!ending.signal.aborted) this.#settle(to, entries, results)
    } catch (error) {
      if (!ending.signal.aborted) open.session.lose(reasonOf(error))
    }
    to.requests.delete(request)
    if (this.#failed?.to === to && to.requests.size === 0) open.session.lose(this.#failed.reason)
    this.#flushSoon()
  }

  #settle(to: Destination<Wire>, entries: readonly Entry<Wire>[], results: readonly PublishResult[]): void {
    for (const [at, entry] of entries.entries()) {
      const result = results[at] ?? { kind: 'disconnected', reason: 'the answer left the message out' }
      if (result.kind === 'disconnected') this.#failed ??= { to, reason: result.reason }
      else this.#unconfirmed.settle(entry, result)
      if (result.kind === 'confirmed') this.#confirmedPosition = Math.max(this.#confirmedPosition, entry.position)
    }
    if (this.#failed === undefined) this.#link.healthy()
  }

  /** If later messages were confirmed, the connection works, and one silent destination must not stop the others. (B45) */
  #onOverdue(overdue: readonly Entry<Wire>[], reason: string): void {
    const { state } = this.#link
    if (this.#failed !== undefined) return this.#link.open?.session.lose(this.#failed.reason)
    // A new connection would be blocked as well.
    if (state.kind === 'blocked') return this.#giveUpAll(`${reason}; ${state.reason}`)
    if (overdue.some(({ position }) => position > this.#confirmedPosition)) return this.#link.open?.session.lose(reason)
    const stopped = new Set<string>()
    const lineOf = ({ destination, key }: Entry<Wire>) => `${destination}\n${key}`
    for (const entry of overdue) {
      entry.request?.ending.abort(new Error(reason))
      const destination = this.#destinations.get(entry.destination)
      if (destination !== undefined && entry.request !== undefined) {
        destination.requests.delete(entry.request)
        destination.isAnswering = false
      }
      for (const one of entry.request?.entries ?? [entry]) {
        if (one.key !== null) stopped.add(lineOf(one))
        this.#unconfirmed.settle(one, { kind: 'refused', reason: OVERTAKEN })
      }
    }
    // Later messages of these keys would overtake them. (I8)
    for (const one of [...this.#destinations.values()].flatMap(({ waiting }) => waiting)) {
      if (one.key !== null && stopped.has(lineOf(one)))
        this.#unconfirmed.settle(one, { kind: 'refused', reason: OVERTAKEN })
    }
    this.#flushSoon()
  }

  #giveUpAll(reason: string): void {
    const requests = [...this.#destinations.values()].flatMap((destination) => [...destination.requests])
    this.#destinations.clear()
    this.#failed = undefined
    for (const { ending } of requests) ending.abort(new Error(reason))
    this.#unconfirmed.settleAll({ kind: 'disconnected', reason })
  }
}
