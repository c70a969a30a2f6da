/**
 * Intake of an entity with sessions: a receiver and a lock for each session, which it lets go when it is idle.
 *
 * Closing a session returns its unsettled messages in their order, and does not count a delivery.
 *
 * @module
 */

import { setMaxListeners } from 'node:events'
import type { Delivery } from '../../../contracts/broker/contract.ts'
import { pause } from '../../../shared/waiting.ts'
import { type Lock, LockRenewal } from '../kit/lock-renewal.ts'
import type { Session } from '../kit/reconnecting-link.ts'
import { codeOf, failureTextOf, hadLock, isThrottled } from './classify-error.ts'
import type { BusReceived, BusSessionReceiver } from './client.ts'
import { crashDetectionOf } from './crash-detection.ts'
import { type Entity, lockMsUntil, type Outcome, settlerOf } from './open-and-settle.ts'
import type { BusSubscription, Receivers } from './subscription.ts'

/** Calls that wait for a free session. Each needs several round trips. */
const ACCEPTS_MAX = 4
const ACCEPT_AGAIN_MS = 250
/** The pause that the service asks for when it throttles. */
const THROTTLED_MS = 2_000
/** Unsettled messages of one session. */
const CREDIT_MAX = 32
/**
 * After a throttled settlement, new sessions take one message at a time for this long. That settlement has closed its session,
 * and receiving all its messages again could use up the credits that their settlements need, in every second anew.
 */
const SPARING_MS = 10_000
const FIRST_MESSAGE_MS = 5_000
const IDLE_MS = 100
/** A session that is never idle makes room for others after this time. */
const TURN_MS = 30_000

type Read = (message: BusReceived) => Promise<Delivery>

/** Shared by the sessions of one connection. Monotonic milliseconds. */
interface Throttling {
  sparingUntil: number
}

export function takeSessions(entity: Entity, into: BusSubscription, session: Session, sessionsMax: number): Receivers {
  const owned = new Set<OwnedSession>()
  const locks = new LockRenewal<OwnedSession>({
    held: () => owned,
    renew: async (due) => ((await due[0]?.renew(entity)) ? [] : due),
    renewMax: 1,
    lose: (lost) => {
      for (const one of lost) void one.close()
    },
  })
  const stopping = new AbortController()
  const { signal } = stopping
  setMaxListeners(0, signal)
  session.signal.addEventListener('abort', () => stopping.abort())
  const throttling: Throttling = { sparingUntil: 0 }
  let accepts = 0
  const hasRoom = () =>
    owned.size + accepts < sessionsMax && into.held.flow === 'running' && into.held.withheld.size === 0

  const isSuspect = crashDetectionOf(into.options)
  const read: Read = async (message) => {
    try {
      return entity.deliveryOf(message, await isSuspect(message))
    } catch (error) {
      // Otherwise the session would be accepted again and again, and no reason would show.
      session.lose(failureTextOf(error))
      throw error
    }
  }

  const acceptOne = async () => {
    const receiver = await entity.nextSession(signal)
    if (signal.aborted) return await receiver.close()
    const one: OwnedSession = new OwnedSession(read, receiver, into, throttling, () => {
      owned.delete(one)
      into.gate.wake()
    })
    owned.add(one)
    locks.watch(one)
  }

  const accept = async () => {
    for (;;) {
      await into.gate.until(hasRoom, signal)
      if (!hasRoom()) continue
      accepts += 1
      await acceptOne().catch((error: unknown) => {
        if (isThrottled(error)) return pause(THROTTLED_MS, signal)
        const code = codeOf(error)
        // These are the answers if no session is free within the client's time limit.
        if (code !== 'ServiceTimeout' && code !== 'SessionCannotBeLocked') throw error
        return pause(ACCEPT_AGAIN_MS, signal)
      })
      accepts -= 1
    }
  }

  for (let loops = 0; loops < ACCEPTS_MAX; loops += 1) {
    accept().catch((error: unknown) => signal.aborted || session.lose(failureTextOf(error)))
  }
  return {
    async stop() {
      stopping.abort()
      for (const one of owned) one.leave()
    },
    async close() {
      locks.stop()
      await Promise.all([...owned].map((one) => one.close()))
    },
  }
}

class OwnedSession implements Lock {
  readonly lockMs: number
  lockedAt = performance.now()
  readonly #receiver: BusSessionReceiver
  readonly #into: BusSubscription
  readonly #onClosed: () => void
  readonly #settle: ReturnType<typeof settlerOf>
  readonly #ending = new AbortController()
  /** The client leaves a settlement unanswered if its link closes. */
  readonly #ended = new Promise<false>((resolve) => this.#ending.signal.addEventListener('abort', () => resolve(false)))
  readonly #unsettled = new Set<Delivery>()
  readonly #turn = setTimeout(() => this.leave(), TURN_MS).unref()
  #idle = setTimeout(() => this.leave(), FIRST_MESSAGE_MS).unref()
  #isLeaving = false
  #closing: Promise<void> | undefined

  constructor(
    read: Read,
    receiver: BusSessionReceiver,
    into: BusSubscription,
    throttling: Throttling,
    onClosed: () => void,
  ) {
    this.#receiver = receiver
    this.lockMs = lockMsUntil(receiver.sessionLockedUntilUtc)
    this.#into = into
    this.#onClosed = onClosed
    this.#settle = settlerOf(receiver, () => {
      throttling.sparingUntil = performance.now() + SPARING_MS
    })
    const credit = performance.now() < throttling.sparingUntil ? 1 : Math.min(into.options.prefetch, CREDIT_MAX)
    // As a promise, because `subscribe` throws if the session is lost already.
    const subscribe = async () =>
      receiver.subscribe(
        { processMessage: (message) => this.#take(read, message), processError: () => this.close() },
        { autoCompleteMessages: false, maxConcurrentCalls: credit },
      )
    subscribe().catch(() => this.close())
  }

  async renew(entity: Entity): Promise<boolean> {
    return await hadLock(entity.renewSession(this.#receiver, this.#ending.signal))
  }

  /** Gives the consumer no more messages, and closes the session when it has settled those that it has. */
  leave(): void {
    this.#isLeaving = true
    const unseen = [...this.#unsettled].filter((one) => this.#into.held.withheld.has(one))
    for (const one of unseen) this.#unsettled.delete(one)
    this.#into.held.take(unseen)
    this.#into.gate.wake()
    if (this.#unsettled.size === 0) void this.close()
  }

  close(): Promise<void> {
    this.#closing ??= Promise.resolve()
      .then(() => this.#receiver.close())
      .catch(() => {})
      .then(this.#onClosed)
    this.#isLeaving = true
    clearTimeout(this.#turn)
    clearTimeout(this.#idle)
    this.#ending.abort()
    const lost = [...this.#unsettled]
    this.#unsettled.clear()
    this.#into.lose(lost)
    return this.#closing
  }

  /** The client asks for another message when this promise resolves. */
  async #take(read: Read, message: BusReceived): Promise<void> {
    clearTimeout(this.#idle)
    const delivery = await read(message)
    await new Promise<void>((resolve) => {
      if (this.#isLeaving) return
      const settle = (outcome: Outcome) =>
        this.#finish(delivery, message, outcome).finally(() => this.#isLeaving || resolve())
      this.#unsettled.add(delivery)
      this.#into.hold({ delivery, handle: { settle } })
    })
  }

  async #finish(delivery: Delivery, message: BusReceived, outcome: Outcome): Promise<boolean> {
    // Later messages of the session must not overtake this one. (I8)
    if (outcome === 'release') this.leave()
    const isSettled = await Promise.race([this.#ended, this.#settle(message, outcome)])
    this.#unsettled.delete(delivery)
    if (!isSettled || (this.#isLeaving && this.#unsettled.size === 0)) void this.close()
    else if (this.#unsettled.size === 0) this.#idle = setTimeout(() => this.leave(), IDLE_MS).unref()
    return isSettled
  }
}
