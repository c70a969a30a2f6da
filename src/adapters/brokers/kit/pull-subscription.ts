/**
 * A subscription for brokers that give out messages on request, and hide each from other consumers until it is settled.
 *
 * @module
 */

import type { Subscription, SubscriptionOptions } from '../../../contracts/broker/contract.ts'
import { soon } from '../../../shared/fake-timer-safe-waits.ts'
import { bounded, pause } from '../../../shared/waiting.ts'
import { within } from './bounded-wait.ts'
import { reasonOf } from './error-text.ts'
import {
  ANSWER_TIMEOUT_MS,
  type Intake,
  LockingSubscription,
  type Received,
  type Settler,
} from './locking-subscription.ts'
import type { Open } from './reconnecting-link.ts'
import { openedSubscription } from './subscription-start.ts'

export type { Received }

/** If `receive`, `ack`, `release` or `reject` rejects, the connection is given up, and its deliveries are lost. */
export interface Receiver<Connection, Handle> extends Settler<Connection, Handle> {
  /**
   * Waits for up to `count` messages, and may resolve with none. It must end soon after `signal` aborts, which it does at a stop,
   * with the connection, and after 90 seconds.
   */
  receive(connection: Connection, count: number, signal: AbortSignal): Promise<readonly Received<Handle>[]>
  /** Most messages of one `receive`. Default: `prefetch`. */
  readonly receiveMax?: number | undefined
  /** Calls of `receive` at the same time, while each gets all that it asks for. Default 1; more can change the order. */
  readonly receivesMax?: number | undefined
  /** How long `close` waits for a `receive` that goes on after a stop. Default 2_000; at most 7_000. */
  readonly drainMs?: number | undefined
}

/** A long poll on a dead socket would never end. */
const RECEIVE_TIMEOUT_MS = 90_000
/** A client that answers at once with no message must not be asked in a busy loop. */
const EMPTY_RECEIVE_MS = 50
const CLOSE_RECEIVES_MS = 2_000

/** Use it as `subscribe: (options, signal) => pullSubscription(receiver, options, signal)`. */
export function pullSubscription<Connection, Handle>(
  receiver: Receiver<Connection, Handle>,
  options: SubscriptionOptions,
  signal: AbortSignal,
): Promise<Subscription> {
  return openedSubscription(() => new Puller(receiver, options).subscription, options, signal)
}

class Puller<Connection, Handle> implements Intake<Connection, Handle> {
  readonly subscription: LockingSubscription<Connection, Handle>
  readonly #receiver: Receiver<Connection, Handle>
  /** The calls of `receive`, and how many deliveries each has asked for. */
  readonly #receives = new Map<AbortController, number>()
  #hasBacklog = false

  constructor(receiver: Receiver<Connection, Handle>, options: SubscriptionOptions) {
    this.#receiver = receiver
    this.subscription = new LockingSubscription(receiver, this, options)
  }

  fill(): void {
    const { link, held } = this.subscription
    const { receiveMax = Number.POSITIVE_INFINITY, receivesMax = 1 } = this.#receiver
    for (let { open } = link; open !== undefined && held.flow === 'running'; open = link.open) {
      if (this.#receives.size >= (this.#hasBacklog ? receivesMax : 1)) return
      let { room } = this.subscription
      for (const asked of this.#receives.values()) room -= asked
      if (room <= 0) return
      void this.#receive(open, Math.min(room, receiveMax))
    }
  }

  async stop(): Promise<void> {
    for (const receive of this.#receives.keys()) receive.abort()
  }

  drain(): Promise<unknown> {
    const ended = this.subscription.gate.until(() => this.#receives.size === 0)
    return bounded(ended, this.#receiver.drainMs ?? CLOSE_RECEIVES_MS)
  }

  async #receive({ connection, session }: Open<Connection>, count: number): Promise<void> {
    const { subscription } = this
    const ending = new AbortController()
    this.#receives.set(ending, count)
    const startedAt = performance.now()
    const timer = setTimeout(() => ending.abort(), RECEIVE_TIMEOUT_MS)
    const receiving = async () => {
      try {
        return await this.#receiver.receive(connection, count, ending.signal)
      } catch (error) {
        if (ending.signal.aborted) return undefined
        throw error
      }
    }
    try {
      const limitMs = RECEIVE_TIMEOUT_MS + ANSWER_TIMEOUT_MS
      const received = await within('no end of a receive', receiving(), limitMs, session.signal)
      this.#hasBacklog = received?.length === count
      // With one instant they are renewed in one call, so an adapter can give up the followers of a refused one. (I8)
      const lockedAt = performance.now()
      for (const one of received ?? []) if (!session.signal.aborted) subscription.hold(one, lockedAt)
      // The last receive can get a message that this subscription has just released for another one.
      if (subscription.held.flow === 'stopped') subscription.release((received ?? []).map(({ delivery }) => delivery))
      if (received?.length === 0 && !session.signal.aborted) {
        subscription.link.healthy()
        const restMs = startedAt + EMPTY_RECEIVE_MS - performance.now()
        if (restMs > 0) await pause(restMs, ending.signal)
      }
    } catch (error) {
      session.lose(reasonOf(error))
      ending.abort()
    }
    clearTimeout(timer)
    this.#receives.delete(ending)
    subscription.gate.wake()
    // A client that answers without I/O must not keep the event loop from turning.
    if (subscription.held.flow === 'running') soon(() => this.fill())
  }
}
