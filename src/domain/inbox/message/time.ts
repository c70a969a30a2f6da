/**
 * Message time: when a message was made.
 *
 * The earliest time that a message carries wins, because a tool that resubmits a dead letter may stamp it again. Headers
 * with a local date format, such as CAP's, are not read.
 *
 * @module
 */

import type { Delivery } from '../../../contracts/broker/contract.ts'
import { headerText } from '../../../contracts/broker/read-relay-headers.ts'
import { likelyKeyTimeMs, plausible } from '../../retention/key-age.ts'
import { cloudEventAttribute } from './cloud-event.ts'
import type { Framed } from './framework-envelopes.ts'

/** NServiceBus writes `2026-02-20 07:36:07:493470 Z`. */
const NSERVICEBUS = /^(\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d):\d{6} Z$/
const ISO = /^\d{4}-\d\d-\d\dT/

/**
 * Milliseconds since 1970; undefined if the message has no time.
 *
 * @param headers - False if no header is an id of a framework or a CloudEvents attribute.
 */
export function madeAtMs(
  delivery: Delivery,
  framed: Framed | undefined,
  id: string,
  headers: boolean,
): number | undefined {
  const own = earlier(earlier(delivery.sentAtMs, delivery.seenAtMs), likelyKeyTimeMs(id))
  if (framed === undefined && !headers) return own
  const { 'NServiceBus.TimeSent': nServiceBus, 'rbs2-senttime': rebus } = delivery.headers
  const texts = [framed?.time, cloudEventAttribute(delivery.headers, 'time'), nServiceBus, rebus]
  return texts.map(timeInText).reduce(earlier, own)
}

function earlier(one: number | undefined, other: number | undefined): number | undefined {
  const first = plausible(one)
  const second = plausible(other)
  return first === undefined || second === undefined ? (first ?? second) : Math.min(first, second)
}

/** AMQP 1.0 has a type for times, which clients give as a Date. */
export function timeInText(value: unknown): number | undefined {
  if (value instanceof Date) return value.getTime()
  const text = headerText(value)?.replace(NSERVICEBUS, '$1T$2Z')
  return text !== undefined && ISO.test(text) ? Date.parse(text) : undefined
}
