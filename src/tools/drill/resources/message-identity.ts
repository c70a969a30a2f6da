/**
 * Message identity: decides which messages of a queue are copies that their consumer can recognise.
 *
 * @module
 */

import type { AmqpMessage } from './vendors.ts'

/** Equal for copies. A message without an id equals no other, because its consumer cannot recognise a copy either. */
export type Identity = string | symbol

/** Headers and members of a body in which publishers commonly put the id of a message. */
const ID_NAME = /^((x-)?((message|event)[-_]?id|idempotency[-_]?key)|(ce[-_]|cloudevents[:_])id)$/i

export function identityOf({ content, properties: { messageId, headers = {} } }: AmqpMessage): Identity {
  const id = [messageId, ...idsIn(headers)].find(isId)
  if (id !== undefined) return JSON.stringify(id)
  // The whole body is compared, because its `eventId` may also name a subject that different messages share.
  return hasIdInBody(content) ? `body ${content.toString()}` : Symbol('no id')
}

function hasIdInBody(content: Buffer): boolean {
  let body: unknown
  try {
    body = JSON.parse(content.toString())
  } catch {
    return false
  }
  if (typeof body !== 'object' || body === null) return false
  // A plain `id` often names an order or a customer. In a CloudEvent it names the message.
  return idsIn(body).some(isId) || ('specversion' in body && 'id' in body && isId(body.id))
}

const idsIn = (members: object): readonly unknown[] =>
  Object.entries(members).flatMap(([name, value]): unknown[] => (ID_NAME.test(name) ? [value] : []))

const isId = (value: unknown): boolean => typeof value === 'number' || (typeof value === 'string' && value !== '')
