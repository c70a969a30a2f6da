/**
 * Waiting rows: a message of the outbox as the inbox stores it for its listeners.
 *
 * @module
 */

import type { Delivery, OutgoingMessage } from '../../contracts/broker/contract.ts'
import type { NewWaiting } from '../../contracts/store/inbox.ts'
import { contentFingerprint } from '../inbox/envelope.ts'
import { markId } from '../inbox/identity.ts'
import { toStored } from '../inbox/stored-delivery.ts'
import { consumerOf } from './subscriptions.ts'

/** One row for each listener, due at once. Id and topic come from the outbox, never from the headers. */
export function waitingRows(message: OutgoingMessage, listeners: readonly string[]): readonly NewWaiting[] {
  if (listeners.length === 0) return []
  const { id, topic, payload } = message
  const orderingKey = message.orderingKey ?? undefined
  const received: Delivery = {
    body: Buffer.from(payload),
    headers: message.headers,
    messageId: id,
    contentType: message.contentType,
    type: topic,
    topic,
    source: 'outbox',
    redelivered: false,
    deliveryCount: undefined,
    sentAtMs: message.createdAtMs,
    orderingKey,
  }
  const delivery = toStored(received, { type: topic, orderingKey, ids: {} })
  const fingerprint = contentFingerprint(received)
  return listeners.map(consumerOf).map((consumer) => ({
    mark: { id: markId(consumer, '', id), consumer, source: '', messageId: id, fingerprint },
    delivery,
    reason: 'behind',
    attempts: 0,
    dueInMs: 0,
  }))
}
