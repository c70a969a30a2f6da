/**
 * Locking subscription: a subscription for brokers that hide each message from other consumers until it is settled, and answer each
 * settlement. Its intake pulls the messages, or the client pushes them.
 *
 * @module
 */

import { ConditionWaiters } from '../../../contracts/broker/condition-waiters.ts'
import type {
  ConnectionState,
  Delivery,
  Subscription,
  SubscriptionOptions,
} from '../../../contracts/broker/contract.ts'
import { soon } from '../../../shared/fake-timer-safe-waits.ts'
import { bounded } from '../../../shared/waiting.ts'
import { within } from './bounded-wait.ts'
import { callApart, reasonOf } from './error-text.ts'
import { type Lock, LockRenewal } from './lock-renewal.ts'
import { type Connector, Link, type Session } from './reconnecting-link.ts'
import { Held } from './unsettled-deliveries.ts'

export interface Received<Handle> {
  readonly delivery: Delivery
  /** What the client needs to settle it. */
  readonly handle: Handle
  /** How long the broker hides it from now on, and after each `renew`. Default: while the connection lasts. */
  readonly lockMs?: number | undefined
}

/** Resolves with the handles that the broker has refused, because their locks are gone. */
type Act<Connection, Handle> = (connection: Connection, handles: readonly Handle[]) => Promise<readonly Handle[]>

/** If `ack`, `release` or `reject` rejects, the connection is given up, and its deliveries are lost. */
export interface Settler<Connection, Handle> extends Connector<Connection> {
  readonly ack: Act<Connection, Handle>
  /** Lets the broker deliver them again at once. */
  readonly release: Act<Connection, Handle>
  /** Moves them to the broker's dead letters. */
  reject?(connection: Connection, handles: readonly Handle[], reason: string): Promise<readonly Handle[]>
  /** Without it, a delivery is lost after its `lockMs`. */
  readonly renew?: Act<Connection, Handle> | undefined
  /** Most handles of one `renew`. If it rejects, none of them counts as renewed. Default: all that are due. */
  readonly renewMax?: number | undefined
}

/** Brings the messages, by calls of `hold`. */
export interface Intake<Connection, Handle> {
  /** There may be room for more, or a new connection. */
  fill?(): void
  /** Asks for no more messages, within a bound. */
  stop(connection: Connection | undefined): Promise<unknown>
  /** Waits, within a bound, for messages that are on their way after the stop. */
  drain?(): Promise<unknown>
  /** The lock of a held delivery has ended. */
  forget?(handle: Handle): void
}

interface Holding<Handle> extends Lock {
  readonly delivery: Delivery
  readonly handle: Handle
}

/** For an answer to `ack`, `release` or `reject`. */
export const ANSWER_TIMEOUT_MS = 10_000
/** With the intake's bounds, it stays below the bound that a consumer gives `close`. */
const CLOSE_SETTLEMENTS_MS = 5_000

export class LockingSubscription<Connection, Handle> implements Subscription {
  readonly reject?: (deliveries: readonly Delivery[], reason: string) => number
  readonly options: SubscriptionOptions
  readonly link: Link<Connection>
  readonly held: Held<Holding<Handle>>
  /** Wakes when there may be room for more. */
  readonly gate: ConditionWaiters = new ConditionWaiters()
  readonly #settler: Settler<Connection, Handle>
  readonly #intake: Intake<Connection, Handle>
  readonly #locks: LockRenewal<Holding<Handle>>
  /** The acknowledgements of this turn, which travel together. */
  #acks: Holding<Handle>[] = []
  /** Deliveries that the broker has not answered for, after `ack`, `release` or `reject`. */
  #settling = 0
  #closing: Promise<void> | undefined

  constructor(settler: Settler<Connection, Handle>, intake: Intake<Connection, Handle>, options: SubscriptionOptions) {
    this.#settler = settler
    this.#intake = intake
    this.options = options
    // A client may push before its `connect` has resolved, and a settlement needs the connection.
    this.held = new Held(options, () => (this.link.open === undefined ? 0 : options.prefetch))
    this.#locks = new LockRenewal({
      held: () => this.held.handles.values(),
      renew: (due) => this.#refusedOf(due, (connection, handles) => this.#renew(connection, handles)),
      renewMax: settler.renewMax,
      lose: (lost) => {
        const ended = lost.filter(({ delivery }) => this.held.handles.has(delivery))
        this.lose(ended.map(({ delivery }) => delivery))
        for (const { handle } of ended) intake.forget?.(handle)
      },
    })
    this.link = new Link(settler, {
      onState: (state) => {
        callApart(options.onState, state)
        this.#fill()
      },
      onLost: () => this.#onLost(),
    })
    const reject = settler.reject?.bind(settler)
    if (reject === undefined) return
    this.reject = (deliveries, reason) =>
      this.#settle(this.held.take(deliveries), (connection, handles) => reject(connection, handles, reason))
  }

  get state(): ConnectionState {
    return this.link.state
  }

  /** The part of the prefetch that the broker does not count as unsettled. */
  get room(): number {
    return this.options.prefetch - this.held.handles.size - this.#acks.length - this.#settling
  }

  opened(signal: AbortSignal): Promise<void> {
    return this.link.opened(signal)
  }

  /** The consumer gets the delivery when it is not paused and has less than its prefetch. */
  hold(
    { delivery, handle, lockMs = Number.POSITIVE_INFINITY }: Received<Handle>,
    lockedAt: number = performance.now(),
  ): void {
    const holding = { delivery, handle, lockMs, lockedAt }
    this.#locks.watch(holding)
    this.held.add(delivery, holding)
  }

  lose(deliveries: readonly Delivery[]): void {
    this.held.lose(deliveries)
    this.#fill()
  }

  ack(deliveries: readonly Delivery[]): number {
    const taken = this.held.take(deliveries)
    if (this.#acks.length === 0 && taken.length > 0) soon(() => this.#sendAcks())
    for (const one of taken) this.#acks.push(one)
    return taken.length
  }

  release(deliveries: readonly Delivery[]): number {
    return this.#settle(this.held.take(deliveries), (...given) => this.#settler.release(...given))
  }

  async pause(): Promise<void> {
    this.held.pause()
  }

  async resume(): Promise<void> {
    this.held.resume()
    this.#fill()
  }

  async stop(): Promise<void> {
    this.held.stop()
    await this.#intake.stop(this.link.open?.connection)
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  /** Without the release, other consumers would wait until the locks end. */
  async #close(): Promise<void> {
    await this.stop()
    this.#sendAcks()
    await this.#intake.drain?.()
    this.#sendAcks()
    this.release([...this.held.handles.keys()])
    const answered = this.gate.until(() => this.#settling === 0)
    await bounded(answered, CLOSE_SETTLEMENTS_MS)
    await this.link.stop()
  }

  #fill(): void {
    this.held.handOn()
    this.gate.wake()
    this.#intake.fill?.()
  }

  #renew(connection: Connection, handles: readonly Handle[]): Promise<readonly Handle[]> {
    return this.#settler.renew?.(connection, handles) ?? Promise.reject(new Error('the adapter renews no locks'))
  }

  #sendAcks(): void {
    this.#settle(this.#acks.splice(0), (...given) => this.#settler.ack(...given))
    // Withheld deliveries need not wait for the answer.
    this.held.handOn()
  }

  #settle(taken: readonly Holding<Handle>[], act: Act<Connection, Handle>): number {
    const { open } = this.link
    if (open === undefined || taken.length === 0) return 0
    void this.#awaitAnswer(open.session, taken, this.#refusedOf(taken, act))
    return taken.length
  }

  async #awaitAnswer(
    session: Session,
    taken: readonly Holding<Handle>[],
    answer: Promise<Holding<Handle>[]>,
  ): Promise<void> {
    this.#settling += taken.length
    let refused = taken
    try {
      refused = await within('no answer to a settlement', answer, ANSWER_TIMEOUT_MS, session.signal)
      // Not after a delivery: without the right to settle, the link would connect again and again without a pause.
      this.link.healthy()
    } catch (error) {
      session.lose(reasonOf(error))
    }
    this.#settling -= taken.length
    this.#report(refused)
    this.#fill()
  }

  async #refusedOf(holdings: readonly Holding<Handle>[], act: Act<Connection, Handle>): Promise<Holding<Handle>[]> {
    const { open } = this.link
    if (open === undefined) return [...holdings]
    const handles = holdings.map(({ handle }) => handle)
    const refused = new Set(await act(open.connection, handles))
    return holdings.filter(({ handle }) => refused.has(handle))
  }

  /** The consumer has settled these, and the broker will deliver them again. */
  #report(refused: readonly Holding<Handle>[]): void {
    if (refused.length === 0) return
    const deliveries = refused.map(({ delivery }) => delivery)
    callApart(this.options.onLost, deliveries)
  }

  #onLost(): void {
    this.#locks.stop()
    this.#report(this.#acks.splice(0))
    this.held.lose()
  }
}
