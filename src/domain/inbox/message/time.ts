/**
 * Message time: when a message was made.
 *
 * The earliest time that a message carries wins, because a tool that resubmits a dead letter may stamp it again. Headers
 * with a local date format, such as CAP's, are not read.
 *
 * @module
 */

import type { Delivery } from '../../../contracts/broker/contract.ts'
import { likelyKeyTimeMs, plausible } from '../../retention/age.ts'
import { cloudEventAttribute, type StructuredEvent } from './cloud-event.ts'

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
  event: StructuredEvent | undefined,
  id: string,
  headers: boolean,
): number | undefined {
  const own = earlier(earlier(delivery.sentAtMs, delivery.seenAtMs), likelyKeyTimeMs(id))
  if (event === undefined && !headers) return own
  const { 'NServiceBus.TimeSent': nServiceBus, 'rbs2-senttime': rebus } = delivery.headers
  const texts = [event?.time, cloudEventAttribute(delivery.headers, 'time'), nServiceBus, rebus]
  return texts.map(timeInText).reduce(earlier, own)
}

function earlier(one: number | undefined, other: number | undefined): number | undefined {
  const first = plausible(one)
  const second = plausible(other)
  return first === undefined || second === undefined ? (first ?? second) : Math.min(first, second)
}

function timeInText(value: unknown): number | undefined {
  const given = value instanceof Uint8Array ? Buffer.from(value).toString() : value
  if (typeof given !== 'string') return undefined
  const text = given.replace(NSERVICEBUS, '$1T$2Z')
  return ISO.test(text) ? Date.parse(text) : undefined
}
