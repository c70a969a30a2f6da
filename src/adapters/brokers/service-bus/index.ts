/**
 * Azure Service Bus for the relay and the consumer, on your client from `@azure/service-bus`.
 *
 * @module
 */

import type { Broker, Depth, Source } from '../../../contracts/broker/contract.ts'
import { openedSubscription } from '../kit/subscription-start.ts'
import { advise } from './classify-error.ts'
import { type BusClient, neverRetries } from './client.ts'
import { Entity } from './open-and-settle.ts'
import {
  SERVICE_BUS_OPTIONS,
  SERVICE_BUS_QUEUE_OPTIONS,
  type ServiceBusOptions,
  type ServiceBusQueueOptions,
} from './options.ts'
import { isEntityName, openPublisher } from './publisher.ts'
import { takeSessions } from './session-receiver.ts'
import { takeMessages } from './sessionless-receiver.ts'
import { busSubscription, type Take } from './subscription.ts'

export type {
  BusAdmin,
  BusClient,
  BusCounts,
  BusHandlers,
  BusMessage,
  BusReceived,
  BusReceiver,
  BusReceiverOptions,
  BusSender,
  BusSessionReceiver,
  BusTopicAdmin,
} from './client.ts'
export type { ServiceBusOptions, ServiceBusQueueOptions } from './options.ts'

/** The longest lock that an entity can have. */
const LOCK_MAX_MS = 300_000

/**
 * Creates a broker for a relay.
 *
 * @remarks
 * - The Subject is the message's topic, and headers are application properties. If an id or ordering key has more than
 *   128 characters, MessageId or SessionId holds its hash, and an application property holds the full value. Messages
 *   without a key share eight sessions.
 * - If the queue or topic is missing or forbidden, the whole relay waits. If `entity` is a function, only that message
 *   is parked.
 * - A throttled request is repeated after a second.
 * - A partitioned queue or topic with duplicate detection refuses batches without a session, so such messages are sent
 *   one by one.
 * - The client's own retries hide the cause of a failure. With them, at-most-once messages are quarantined.
 * - A connection that has been silent for 20 to 25 seconds is cut and opened again. Your own senders and receivers on
 *   the client share that connection. Over WebSockets, or while the socket's send buffer is full, only the client
 *   detects the silence, after two minutes. An idle consumer looks healthy meanwhile.
 * - The adapter reads private members of the client. If a later version renames them, a cut or silent connection can
 *   stall the relay and the consumer.
 *
 * @param client - A `ServiceBusClient`, best with `retryOptions: { maxRetries: 0 }`. Close it after the relay has stopped.
 * @throws {TypeError} An option is missing, unknown or wrong.
 * @example
 * const broker = serviceBus(client, { entity: 'orders', sessions: true })
 */
export function serviceBus(client: BusClient, options: ServiceBusOptions): Broker {
  checkClient('serviceBus', client)
  const target = SERVICE_BUS_OPTIONS.read('serviceBus', options, 'serviceBus ')
  if (typeof target.entity !== 'function' && !isEntityName(target.entity)) {
    throw new TypeError('serviceBus entity must be the name of a queue or topic, or a function')
  }
  if (target.admin !== undefined && typeof target.admin?.getTopicRuntimeProperties !== 'function') {
    throw new TypeError('serviceBus admin must be a ServiceBusAdministrationClient')
  }
  return {
    name: 'service-bus',
    destinations: typeof target.entity === 'string' ? [`service-bus "${target.entity.toLowerCase()}"`] : undefined,
    openPublisher: (publisherOptions) => openPublisher(client, target, publisherOptions),
    refusesAtMostOnce: () => !neverRetries(client),
    advise: (reason) => advise(reason, !neverRetries(client)),
  }
}

/**
 * Creates a source for a consumer: one queue, or one subscription of a topic.
 *
 * @remarks
 * - In messages of other senders, the Subject is the type and the SessionId is the ordering key. A body that is an AMQP
 *   value or sequence arrives as text if it is a string, and otherwise as JSON.
 * - A consumer fetches at most 2,000 messages, whatever its `prefetch`.
 * - A session is released when it has no more messages, and a busy one after 30 seconds. After `client.close()`, the
 *   client's wait for a session can keep the process alive for a minute, so end with `process.exit()`.
 * - If the service throttles a completion, that message comes again as a duplicate when its lock expires. With
 *   sessions, the consumer closes that session, whose unsettled messages come again.
 * - Replies go to the queue in ReplyTo, and need the right Send on it. ReplyToSessionId is not used.
 * - `ready` of `depth()` includes locked messages.
 *
 * @param client - As for `serviceBus`; both may share it.
 * @throws {TypeError} An option is missing, unknown or wrong.
 * @example
 * const source = serviceBusQueue(client, { topic: 'orders', subscription: 'billing', sessions: true })
 */
export function serviceBusQueue(client: BusClient, options: ServiceBusQueueOptions): Source {
  checkClient('serviceBusQueue', client)
  const settings = SERVICE_BUS_QUEUE_OPTIONS.read('serviceBusQueue', options, 'serviceBusQueue ')
  const { subscription, sessions, sessionsMax, admin, deliveryLimit } = settings
  const parent = parentOf(settings)
  if (admin !== undefined && typeof admin?.getQueueRuntimeProperties !== 'function') {
    throw new TypeError('serviceBusQueue admin must be a ServiceBusAdministrationClient')
  }
  const entity = new Entity(client, parent, subscription)
  const take: Take = (...given) =>
    sessions ? takeSessions(entity, ...given, sessionsMax) : takeMessages(entity, ...given)
  const name = `queue "${entity.name}" (${deliveryLimit} deliveries of up to ${LOCK_MAX_MS} ms)`
  return {
    name: entity.name,
    brokerName: 'service-bus',
    brokerId: client.fullyQualifiedNamespace,
    ordered: sessions,
    horizon: [{ name, ms: deliveryLimit * LOCK_MAX_MS, adds: true }],
    advise: (reason) => advise(reason, !neverRetries(client)),
    openReplies: (replies) => openPublisher(client, { entity: ({ queue }) => queue, sessions }, replies),
    subscribe: (wanted, signal) => openedSubscription(() => busSubscription(entity, take, wanted), wanted, signal),
    ...(admin !== undefined && {
      async depth(abortSignal: AbortSignal): Promise<Depth> {
        abortSignal.throwIfAborted()
        const counts = await (subscription === undefined
          ? admin.getQueueRuntimeProperties(parent, { abortSignal })
          : admin.getSubscriptionRuntimeProperties(parent, subscription, { abortSignal }))
        return { ready: counts.activeMessageCount, deadLetters: counts.deadLetterMessageCount }
      },
    }),
  }
}

function checkClient(where: string, client: BusClient): void {
  if (typeof client?.createSender !== 'function') throw new TypeError(`${where} needs a ServiceBusClient`)
}

function parentOf({ queue, topic, subscription }: ServiceBusQueueOptions): string {
  if (isEntityName(queue) && topic === undefined && subscription === undefined) return queue
  if (queue === undefined && isEntityName(topic) && isEntityName(subscription)) return topic
  throw new TypeError('serviceBusQueue needs either queue, or topic and subscription')
}
