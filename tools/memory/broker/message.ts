/**
 * How a message of the in-process broker looks to its consumer.
 *
 * @module
 */

import type { Delivery } from '../../../src/contracts/broker/contract.ts'
import type { QueuedMessage } from './topology.ts'

/** The delivery of a queued message. It has only the sender's headers. */
export function deliveryOf(queued: QueuedMessage, queue: string): Delivery {
  const { message } = queued
  return {
    body: queued.body,
    headers: message.headers,
    messageId: message.id,
    contentType: message.contentType,
    type: message.topic,
    topic: message.topic,
    source: queue,
    redelivered: queued.deliveryCount > 0,
    deliveryCount: queued.deliveryCount,
    sentAtMs: message.createdAtMs,
    orderingKey: message.orderingKey ?? undefined,
    replyTo: message.replyTo,
    correlationId: message.correlationId,
  }
}
