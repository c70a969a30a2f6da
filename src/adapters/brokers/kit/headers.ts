/**
 * Headers: how a message keeps its id, topic, time and ordering key on a broker that has no fields for them.
 *
 * @module
 */

import type { OutgoingMessage } from '../../../contracts/broker/contract.ts'
import {
  CONTENT_TYPE_HEADER,
  CREATED_AT_HEADER,
  ID_HEADER,
  ORDERING_KEY_HEADER,
  TOPIC_HEADER,
} from '../../../contracts/broker/read-relay-headers.ts'

export {
  CREATED_AT_HEADER,
  deliveryOf,
  headerText,
  type Native,
  ORDERING_KEY_HEADER,
  ofString,
} from '../../../contracts/broker/read-relay-headers.ts'

/** The user's headers and ours. `deliveryOf` reads them back. */
export function headersOf(message: OutgoingMessage): Record<string, string> {
  const headers: Record<string, string> = {
    ...message.headers,
    [ID_HEADER]: message.id,
    [TOPIC_HEADER]: message.topic,
    [CREATED_AT_HEADER]: String(message.createdAtMs),
    [CONTENT_TYPE_HEADER]: message.contentType,
  }
  // A header copied from a consumed message would give this one the other's ordering key.
  if (message.orderingKey !== null) headers[ORDERING_KEY_HEADER] = message.orderingKey
  else if (ORDERING_KEY_HEADER in headers) delete headers[ORDERING_KEY_HEADER]
  return headers
}
