/**
 * Intake of an entity with sessions: a receiver and a lock for each session, which it lets go when it is idle.
 *
 * Closing a session returns its unsettled messages in their order, and does not count a delivery.
 *
 * @module
 */

import { setMaxListeners } from 'node:events'
import { pause } from '../../../shared/waiting.ts'
import type { Session } from '../kit/link.ts'
import { codeOf, troubleOf } from './classify.ts'
import type { BusReceived, BusSessionReceiver } from './client.ts'
import { type Entity, lockUntil, settlerOf } from './receiver.ts'
import type { Intake, Outcome, Outlet, Taken } from './subscription.ts'

/** Calls that wait for a free session. Each needs several round trips. */
const ACCEPTS_MAX = 4
const ACCEPT_AGAIN_MS = 250
/** Unsettled messages of one session. */
const CREDIT_MAX = 32
const FIRST_MESSAGE_MS = 5_000
const IDLE_MS = 100
/** A session that is never idle makes room for others after this time. */
const TURN_MS = 30_000

export function takeSessions(entity: Entity, outlet: Outlet, session: Session, sessionsMax: number): Intake {
  const owned = new Set<OwnedSession>()
  const stopping = new AbortController()
  const { signal } = stopping
  setMaxListeners(0, signal)
  session.signal.addEventListener('abort', () => stopping.abort())
  let accepts = 0
  const hasRoom = () => owned.size + accepts < sessionsMax && outlet.wantsMore()

  const acceptOne = async () => {
    const receiver = await entity.nextSession(signal)
    if (signal.aborted) return await receiver.close()
    const one: OwnedSession = new OwnedSession(entity, receiver, outlet, () => {
      owned.delete(one)
      outlet.gate.wake()
    })
    owned.add(one)
  }

  const accept = async () => {
    for (;;) {
      await outlet.gate.until(hasRoom, signal)
      if (!hasRoom()) continue
      accepts += 1
      await acceptOne().catch((error: unknown) => {
        const code = codeOf(error)
        // These are the answers if no session is free within the client's time limit.
        if (code !== 'ServiceTimeout' && code !== 'SessionCannotBeLocked') throw error
        return pause(ACCEPT_AGAIN_MS, signal)
      })
      accepts -= 1
    }
  }

  for (let loops = 0; loops < ACCEPTS_MAX; loops += 1) {
    accept().catch((error: unknown) => signal.aborted || session.lose(troubleOf(error)))
  }
  return {
    async stop() {
      stopping.abort()
      for (const one of owned) one.leave()
    },
    close: async () => void (await Promise.all([...owned].map((one) => one.close()))),
  }
}

class OwnedSession {
  readonly #receiver: BusSessionReceiver
  readonly #outlet: Outlet
  readonly #onClosed: () => void
  readonly #settle: ReturnType<typeof settlerOf>
  readonly #forgetLock: () => void
  readonly #ending = new AbortController()
  readonly #unsettled = new Set<Taken>()
  readonly #turn = setTimeout(() => this.leave(), TURN_MS).unref()
  #idle = setTimeout(() => this.leave(), FIRST_MESSAGE_MS).unref()
  #isLeaving = false
  #closing: Promise<void> | undefined

  constructor(entity: Entity, receiver: BusSessionReceiver, outlet: Outlet, onClosed: () => void) {
    this.#receiver = receiver
    this.#outlet = outlet
    this.#onClosed = onClosed
    this.#settle = settlerOf(receiver)
    // The client leaves a listener behind for each renewal.
    setMaxListeners(0, this.#ending.signal)
    this.#forgetLock = outlet.keep({
      ...lockUntil(receiver.sessionLockedUntilUtc),
      renew: () => receiver.renewSessionLock({ abortSignal: this.#ending.signal }),
      lose: () => void this.close(),
    })
    // As a promise, because `subscribe` throws if the session is lost already.
    const subscribe = async () =>
      receiver.subscribe(
        { processMessage: (message) => this.#take(entity, message), processError: () => this.close() },
        { autoCompleteMessages: false, maxConcurrentCalls: Math.min(outlet.prefetch, CREDIT_MAX) },
      )
    subscribe().catch(() => this.close())
  }

  /** Gives the consumer no more messages, and closes the session when it has settled those that it has. */
  leave(): void {
    this.#isLeaving = true
    for (const taken of this.#outlet.recall(this.#unsettled)) this.#unsettled.delete(taken)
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
    this.#forgetLock()
    this.#ending.abort()
    const lost = [...this.#unsettled]
    this.#unsettled.clear()
    this.#outlet.lose(lost)
    return this.#closing
  }

  /** The client asks for another message when this promise resolves. */
  #take(entity: Entity, message: BusReceived): Promise<void> {
    return new Promise((resolve) => {
      if (this.#isLeaving) return
      const taken: Taken = {
        delivery: entity.deliveryOf(message),
        settle: (outcome) =>
          this.#finish(taken, message, outcome).then(() => (this.#isLeaving ? undefined : resolve())),
      }
      clearTimeout(this.#idle)
      this.#unsettled.add(taken)
      this.#outlet.offer(taken)
    })
  }

  async #finish(taken: Taken, message: BusReceived, outcome: Outcome): Promise<void> {
    // Later messages of the session must not overtake this one. (I8)
    if (outcome === 'release') this.leave()
    try {
      await this.#settle(message, outcome)
    } catch (error) {
      void this.close()
      throw error
    }
    this.#unsettled.delete(taken)
    if (this.#unsettled.size > 0) return
    if (this.#isLeaving) void this.close()
    else this.#idle = setTimeout(() => this.leave(), IDLE_MS).unref()
  }
}
