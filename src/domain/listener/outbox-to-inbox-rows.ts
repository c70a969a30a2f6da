/**
 * Outbox to inbox rows: a message of the outbox as the inbox stores it for its listeners.
 *
 * @module
 */

import type { Delivery, OutgoingMessage } from '../../contracts/broker/contract.ts'
import type { NewWaiting } from '../../contracts/store/inbox/inbox-store.ts'
import type { KeyRing } from '../../encryption/key-ring.ts'
import { randomUUID } from '../../shared/crypto.ts'
import { contentFingerprint, keyedContent } from '../inbox/message/content-fingerprint.ts'
import { markId } from '../inbox/message/identity.ts'
import { toStored } from '../inbox/message/stored-delivery.ts'
import { madeAtMs } from '../inbox/message/time.ts'
import { consumerOf, type Subscription } from './subscriptions.ts'

/** No retention is shorter, because it covers a lease. */
const AGE_MIN_MS = 1_000
/** A smaller body costs less as a copy than as a row of its own, which each listener reads and counts down. */
export const SHARED_BYTES_MIN = 8_192

/** One row for each listener, due at once. Id and topic come from the outbox, never from the headers. */
export function waitingRows(
  message: OutgoingMessage,
  listeners: readonly Subscription[],
  nowMs: number = Date.now(),
  ring?: KeyRing,
): readonly NewWaiting[] {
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
  // The listener compares the age with its retention, which this process may not know.
  const ageMs = Math.round(nowMs - (madeAtMs(received, undefined, id, false) ?? nowMs))
  const delivery = toStored(received, {
    type: topic,
    orderingKey,
    ids: {},
    ageMs: ageMs < AGE_MIN_MS ? undefined : ageMs,
  })
  const fingerprint = keyedContent(contentFingerprint(received), ring)
  const isShared = received.body.length >= SHARED_BYTES_MIN && listeners.length > 1
  const bodyId = isShared ? randomUUID() : undefined
  return listeners.map(({ name }) => {
    const consumer = consumerOf(name)
    const mark = { id: markId(consumer, '', id), consumer, source: '', messageId: id, fingerprint }
    return { mark, delivery, reason: 'behind', attempts: 0, dueInMs: 0, bodyId }
  })
}
