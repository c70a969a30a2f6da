/**
 * Sessionless receiver: an entity without sessions has one receiver, and a lock for each message.
 *
 * @module
 */

import { nextTurn } from '../../../shared/fake-timer-safe-waits.ts'
import { bounded } from '../../../shared/waiting.ts'
import type { Session } from '../kit/reconnecting-link.ts'
import { failureTextOf, hadLock } from './classify-error.ts'
import type { BusReceived } from './client.ts'
import { type Entity, lockMsUntil, settlerOf } from './open-and-settle.ts'
import type { BusSubscription, Receivers, Taken } from './subscription.ts'

/** The client stops receiving at 2_048 unsettled messages. */
const CREDIT_MAX = 2_000
/** For a client that announces its link and does not report it as open. */
const ATTACH_TIMEOUT_MS = 5_000
const ABANDON_TIMEOUT_MS = 2_000

/** The client takes its prefetch as soon as it has a link, so a paused subscription opens none. */
export async function takeMessages(entity: Entity, into: BusSubscription, session: Session): Promise<Receivers> {
  if (into.held.flow !== 'paused') return await receive(entity, into, session)
  let receiving: Promise<Receivers> | undefined
  into.gate
    .until(() => into.held.flow === 'running', session.signal)
    .then(() => (receiving = receive(entity, into, session)))
    .catch((error: unknown) => session.signal.aborted || session.lose(failureTextOf(error)))
  return { stop: async () => await (await receiving)?.stop(), close: async () => await (await receiving)?.close() }
}

async function receive(entity: Entity, into: BusSubscription, session: Session): Promise<Receivers> {
  const receiver = entity.receiver()
  const settle = settlerOf(receiver)
  const unsettled = new Set<Taken>()
  const abandon = (taken: Taken) => bounded(taken.settle('release'), ABANDON_TIMEOUT_MS).catch(() => {})
  let attaches = 0
  let isAttaching = false

  /** The client asks for another message when this promise resolves. */
  const processMessage = (message: BusReceived) =>
    new Promise<void>((resolve) => {
      const delivery = entity.deliveryOf(message)
      const handle: Taken = {
        settle(outcome) {
          unsettled.delete(handle)
          return settle(message, outcome).finally(resolve)
        },
        renew: () => hadLock(receiver.renewMessageLock(message)),
      }
      unsettled.add(handle)
      if (!session.signal.aborted) into.hold({ delivery, handle, lockMs: lockMsUntil(message.lockedUntilUtc) })
    })

  const handlers = {
    processMessage,
    processError: async ({ error }: { readonly error: unknown }) => session.lose(failureTextOf(error)),
    // These two undocumented handlers are the only signs of the client's link. Without them, renewals find the lost locks.
    async postInitialize() {
      isAttaching = false
      into.gate.wake()
    },
    async preInitialize() {
      isAttaching = true
      attaches += 1
      if (attaches > 1) session.lose('the link to Service Bus was lost')
    },
  }
  const maxConcurrentCalls = Math.min(into.options.prefetch, CREDIT_MAX)
  const flow = receiver.subscribe(handlers, {
    autoCompleteMessages: false,
    maxConcurrentCalls,
    abortSignal: entity.abortSignalOf(session.signal),
  })
  await nextTurn()
  const attached = into.gate.until(() => !isAttaching, session.signal)
  await bounded(attached, ATTACH_TIMEOUT_MS).catch(() => {})
  let stopping: Promise<void> | undefined
  const stop = () => (stopping ??= flow.close())
  return {
    stop,
    async close() {
      await bounded(stop(), ABANDON_TIMEOUT_MS).catch(() => {})
      // A closed link keeps its locks until they end.
      await Promise.all([...unsettled].map(abandon))
      await receiver.close()
    },
  }
}
