/**
 * Subscription: the kit's, with an intake to which the client pushes messages.
 *
 * @module
 */

import type { SubscriptionOptions } from '../../../contracts/broker/contract.ts'
import { bounded } from '../../../shared/waiting.ts'
import { LockingSubscription } from '../kit/locking-subscription.ts'
import type { Session } from '../kit/reconnecting-link.ts'
import { rethrow } from './classify-error.ts'
import type { Entity, Outcome } from './open-and-settle.ts'

const STOP_TIMEOUT_MS = 3_000

/** A received message. Each call resolves with false if its lock is gone. */
export interface Taken {
  settle(outcome: Outcome): Promise<boolean>
  /** A message of a session has no lock of its own. */
  renew?(): Promise<boolean>
}

/** The receivers of one connection. */
export interface Receivers {
  /** Asks for no more messages. */
  stop(): Promise<void>
  close(): Promise<void>
}

export type BusSubscription = LockingSubscription<Receivers | undefined, Taken>

export type Take = (into: BusSubscription, session: Session) => Receivers | Promise<Receivers>

export function busSubscription(entity: Entity, take: Take, options: SubscriptionOptions): BusSubscription {
  const subscription: BusSubscription = new LockingSubscription<Receivers | undefined, Taken>(
    {
      async connect(session) {
        await entity.check(session.signal).catch(rethrow)
        if (session.signal.aborted || subscription.held.flow === 'stopped') return undefined
        return await take(subscription, session)
      },
      close: async (receivers) => await receivers?.close(),
      ack: (_, all) => refusedOf(all, (one) => one.settle('ack')),
      release: (_, all) => refusedOf(all, (one) => one.settle('release')),
      reject: (_, all, reason) => refusedOf(all, (one) => one.settle({ reason })),
      renew: (_, all) => refusedOf(all, (one) => one.renew?.()),
      // Each renewal is a request, and a throttled one must not undo the others.
      renewMax: 1,
    },
    {
      stop: async (receivers) => receivers && (await bounded(receivers.stop(), STOP_TIMEOUT_MS).catch(() => {})),
      // An unsettled message would stay in the client's circular buffer of 2_048, and stop the link.
      forget: (taken) => void taken.settle('release').catch(() => {}),
    },
    options,
  )
  return subscription
}

async function refusedOf(all: readonly Taken[], act: (one: Taken) => Promise<boolean> | undefined): Promise<Taken[]> {
  const answers = await Promise.all(all.map(async (one) => await act(one))).catch(rethrow)
  return all.filter((_, at) => answers[at] === false)
}
