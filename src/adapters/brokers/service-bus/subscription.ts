/**
 * Subscription: gives the consumer the messages that an intake receives, up to its prefetch, and renews their locks.
 *
 * @module
 */

import type {
  ConnectionState,
  Delivery,
  Subscription,
  SubscriptionOptions,
} from '../../../contracts/broker/contract.ts'
import { Gate } from '../../../contracts/broker/gate.ts'
import { bounded } from '../../../shared/waiting.ts'
import { Held } from '../kit/held.ts'
import { Link, type Session } from '../kit/link.ts'
import { type Lock, Locks } from '../kit/locks.ts'
import { callApart } from '../kit/reason.ts'
import { isLockLost, troubleOf } from './classify.ts'

const ANSWER_TIMEOUT_MS = 10_000
const CLOSE_TIMEOUT_MS = 3_000

/** With a reason: to the dead letters. */
export type Outcome = 'ack' | 'release' | { readonly reason: string }

export interface Taken {
  readonly delivery: Delivery
  settle(outcome: Outcome): Promise<void>
}

export interface Renewable extends Lock {
  renew(): Promise<unknown>
  lose(): void
}

/** The receivers of one connection. */
export interface Intake {
  /** Asks for no more messages. */
  stop(): Promise<void>
  close(): Promise<void>
}

/** The subscription, as its intake uses it. */
export interface Outlet {
  readonly prefetch: number
  /** Wakes when the answer of `wantsMore` may have changed. */
  readonly gate: Gate
  wantsMore(): boolean
  offer(taken: Taken): void
  /** Takes back, and returns, those that the consumer has not seen. */
  recall(taken: Iterable<Taken>): Taken[]
  lose(taken: readonly Taken[]): void
  /** Renews the lock until the returned function is called. */
  keep(lock: Renewable): () => void
}

export interface Opener {
  check(signal: AbortSignal): Promise<void>
  take(outlet: Outlet, session: Session): Intake | Promise<Intake>
}

export class BusSubscription implements Subscription {
  readonly #options: SubscriptionOptions
  readonly #link: Link<Intake | undefined>
  readonly #held: Held<Taken>
  readonly #gate = new Gate()
  /** Beyond the prefetch, or received during a pause. In the order of arrival. */
  readonly #waiting = new Set<Taken>()
  readonly #renewables = new Set<Renewable>()
  readonly #locks = new Locks<Renewable>({
    held: () => this.#renewables,
    renew: (due) => this.#renew(due),
    lose: (lost) => {
      for (const lock of lost) this.#loseLock(lock)
    },
  })
  #settlements = 0
  #closing: Promise<void> | undefined

  constructor(opener: Opener, options: SubscriptionOptions) {
    this.#options = options
    this.#held = new Held(options)
    const connect = async (session: Session) => {
      await opener.check(session.signal).catch((error: unknown) => session.lose(troubleOf(error)))
      if (session.signal.aborted || this.#held.flow === 'stopped') return undefined
      return await opener.take(this.#outlet(), session)
    }
    this.#link = new Link(
      { connect, close: async (intake) => await intake?.close() },
      { onState: (state) => options.onState?.(state), onLost: () => this.#onLost() },
    )
  }

  get state(): ConnectionState {
    return this.#link.state
  }

  opened(signal: AbortSignal): Promise<void> {
    return this.#link.opened(signal)
  }

  ack(deliveries: readonly Delivery[]): number {
    return this.#settle(deliveries, 'ack')
  }

  release(deliveries: readonly Delivery[]): number {
    return this.#settle(deliveries, 'release')
  }

  reject(deliveries: readonly Delivery[], reason: string): number {
    return this.#settle(deliveries, { reason })
  }

  async pause(): Promise<void> {
    this.#held.pause()
  }

  async resume(): Promise<void> {
    this.#held.resume()
    this.#deliver()
  }

  async stop(): Promise<void> {
    this.#held.stop()
    const intake = this.#link.open?.connection
    if (intake !== undefined) await bounded(intake.stop(), CLOSE_TIMEOUT_MS).catch(() => {})
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    await this.stop()
    this.release([...this.#held.handles.keys()])
    await this.#gate.until(() => this.#settlements === 0, AbortSignal.timeout(CLOSE_TIMEOUT_MS)).catch(() => {})
    await this.#link.stop()
    this.#locks.stop()
  }

  #outlet(): Outlet {
    const recall = (taken: Iterable<Taken>) => {
      const recalled = [...taken].filter((one) => this.#waiting.delete(one))
      this.#gate.wake()
      return recalled
    }
    return {
      prefetch: this.#options.prefetch,
      gate: this.#gate,
      wantsMore: () => this.#held.flow === 'running' && this.#waiting.size === 0,
      offer: (taken) => {
        this.#waiting.add(taken)
        this.#deliver()
      },
      recall,
      lose: (taken) => {
        recall(taken)
        this.#held.lose(taken.map(({ delivery }) => delivery))
        this.#deliver()
      },
      keep: (lock) => {
        this.#renewables.add(lock)
        this.#locks.watch(lock)
        return () => void this.#renewables.delete(lock)
      },
    }
  }

  #deliver(): void {
    for (const taken of this.#waiting) {
      if (this.#held.flow !== 'running' || this.#held.handles.size >= this.#options.prefetch) return
      this.#waiting.delete(taken)
      this.#held.add(taken.delivery, taken)
    }
    this.#gate.wake()
  }

  #settle(deliveries: readonly Delivery[], outcome: Outcome): number {
    const session = this.#link.open?.session
    const taken = this.#held.take(deliveries)
    if (taken.length === 0) return 0
    const unsettled = new Set(taken.map(({ delivery }) => delivery))
    const answers = taken.map((one) =>
      one.settle(outcome).then(
        () => void unsettled.delete(one.delivery),
        (error: unknown) => void (isLockLost(error) || session?.lose(troubleOf(error))),
      ),
    )
    this.#settlements += 1
    void bounded(Promise.all(answers), ANSWER_TIMEOUT_MS).then(({ kind }) => {
      if (kind === 'timeout') session?.lose(`no answer to a settlement within ${ANSWER_TIMEOUT_MS} ms`)
      if (unsettled.size > 0) callApart(this.#options.onLost, [...unsettled])
      else this.#link.healthy()
      this.#settlements -= 1
      this.#gate.wake()
    })
    queueMicrotask(() => this.#deliver())
    return taken.length
  }

  /** After another error than a lost lock it rejects, so that `Locks` tries again. */
  async #renew(due: readonly Renewable[]): Promise<readonly Renewable[]> {
    const renewals = due.map((lock) =>
      lock.renew().catch((error: unknown) => {
        if (!isLockLost(error)) throw error
        this.#loseLock(lock)
      }),
    )
    await Promise.all(renewals)
    return []
  }

  #loseLock(lock: Renewable): void {
    if (this.#renewables.delete(lock)) lock.lose()
  }

  #onLost(): void {
    this.#waiting.clear()
    this.#renewables.clear()
    this.#held.lose()
  }
}
