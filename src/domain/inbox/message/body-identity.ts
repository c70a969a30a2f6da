/**
 * Body identity: gives `identify` the body of a message.
 *
 * It first gets the body as JSON, as in release 0.3.0, so that no message changes its id. Only if that gives no id does it get the
 * result of a function `decode`, or the null of a tombstone.
 *
 * @module
 */

import type { Delivery } from '../../../contracts/broker/contract.ts'
import { describeError } from '../../../shared/error-name.ts'
import { standingFor } from '../../../shared/on-error.ts'
import { readJson, UndecodableBody } from './body.ts'
import type { StructuredEvent } from './cloud-event.ts'
import type { BodySettings } from './compression.ts'
import type { Framed } from './framework-envelopes.ts'
import { type Identify, identityOf, type MessageIdentity } from './identity.ts'
import { DeliveredMessage } from './message.ts'
import { utf8Body } from './text.ts'

interface Parts {
  readonly delivery: Delivery
  readonly event: StructuredEvent | undefined
  readonly headers: boolean
  readonly framed: Framed | undefined
  readonly decoded: DeliveredMessage | undefined
}

const NOT_YET: MessageIdentity = { id: '', source: '' }

/** Returns a message instead if its `decode` has not ended. @throws The error of `identify`, or {@link UndecodableBody}. */
export function identityInBody(
  { delivery, event, headers, framed, decoded }: Parts,
  identify: Identify,
  settings: BodySettings,
): MessageIdentity | DeliveredMessage | undefined {
  const find = (by: Identify | undefined, body?: () => unknown) =>
    identityOf(delivery, event, by, body, headers, framed)
  const isEmpty = delivery.body.byteLength === 0 && delivery.contentType === undefined
  const hasOtherForm = typeof settings.decode === 'function' || (settings.decode === 'json' && isEmpty)
  if (decoded === undefined) {
    let needsOtherForm = false
    try {
      const identity = find(identify, () => {
        needsOtherForm = hasOtherForm
        return readJson(utf8Body(delivery, settings))
      })
      if (identity !== undefined || !needsOtherForm) return identity
    } catch (error) {
      if (!needsOtherForm) throw error
    }
  }
  const message = decoded ?? new DeliveredMessage(delivery, event, NOT_YET, settings, headers, framed)
  if (message.startDecoding() !== undefined) return message
  if (message.notDecoded !== undefined) {
    const { error } = message.notDecoded
    throw standingFor(error, new UndecodableBody(`decode failed: ${describeError(error)}`))
  }
  const { body } = message
  try {
    return find(identify, () => body)
  } catch (error) {
    // A tombstone has no field to read, so it gets the id of its headers or its position.
    if (body === null && isEmpty) return find(undefined)
    throw error
  }
}
