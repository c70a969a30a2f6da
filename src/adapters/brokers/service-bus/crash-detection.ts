/**
 * Crash detection: notices a message of a session that kills its process. (I15)
 *
 * Service Bus counts no delivery if a session ends with its connection, so such a message would come again as a new one, without
 * end. The consumer remembers instead where its last process began, as for the parts of a log.
 *
 * @module
 */

import type { SubscriptionOptions } from '../../../contracts/broker/contract.ts'
import type { BusReceived } from './client.ts'
import { digestOf } from './message.ts'

/** Sessions share these, because each costs a row, and a write after each start. */
const PARTS = 16

/** The function answers whether a message counts as redelivered. Its answers for one session keep their order. */
export function crashDetectionOf({
  onPart,
  prefetch,
}: SubscriptionOptions): (message: BusReceived) => Promise<boolean> {
  const parts = new Map<number, Promise<{ suspects: number }>>()
  const begin = async (part: number, { sequenceNumber }: BusReceived) => ({
    suspects: (await onPart?.(`sessions/${part}`, String(sequenceNumber))) ? prefetch : 0,
  })
  return async (message) => {
    const part = digestOf(message.sessionId ?? '').readUInt8() % PARTS
    const begun = parts.get(part) ?? begin(part, message)
    parts.set(part, begun)
    const known = await begun
    known.suspects -= 1
    return known.suspects >= 0
  }
}
