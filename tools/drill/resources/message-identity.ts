/**
 * Message identity: decides which messages of a queue are copies that their consumer can recognise.
 *
 * @module
 */

import type { AmqpMessage } from './drivers.ts'

/** Equal for copies. A message without an id equals no other, because its consumer cannot recognise a copy either. */
export type Identity = string | symbol

/** Headers and members of a body in which publishers commonly put the id of a message. */
const ID_NAME = /^((x-)?((message|msg|event|outbox)[-_]?id|idempotency[-_]?key)|(ce[-_]|cloudevents[:_])id)$/i
/** These may as well name an order or a customer. */
const PLAIN_ID_NAME = /^(id|uuid)$/i
/** Members of a body that describe the message. */
const ENVELOPE_NAME = /^_?(meta|metadata|headers?)$/i
/** Members that a relay sets anew on each try. */
const TRY_NAME = /^((sent|published)_?at|timestamp|attempts?)$/i

/** @param place - The `id` of a count. If it is given, no other place is looked at. */
export function identityOf(message: AmqpMessage, place?: string): Identity {
  const { messageId, headers = {} } = message.properties
  const id = (place === undefined ? [messageId, ...membersOf(headers, ID_NAME)] : [valueAt(message, place)]).find(isId)
  if (id !== undefined) return JSON.stringify(id)
  return (place === undefined ? bodyWithId(message) : undefined) ?? Symbol('no id')
}

/** The whole body is compared, because its id may also name a subject that different messages share. */
function bodyWithId({ content, properties: { headers } }: AmqpMessage): string | undefined {
  const body = parsed(content)
  const has = (name: RegExp): boolean =>
    [headers, body, ...membersOf(body, ENVELOPE_NAME)].some((part) => membersOf(part, name).some(isId))
  if (has(ID_NAME)) return `body ${JSON.stringify(body, (name, value: unknown) => (TRY_NAME.test(name) ? 0 : value))}`
  if (!has(PLAIN_ID_NAME)) return undefined
  return `body ${JSON.stringify(membersOf(headers, PLAIN_ID_NAME))} ${content.toString('latin1')}`
}

function valueAt({ content, properties }: AmqpMessage, place: string): unknown {
  const [part = '', ...path] = place.split('.')
  if (part === 'body') return path.reduce<unknown>(memberOf, parsed(content))
  // The name of a header may contain dots.
  return part === 'headers' ? memberOf(properties.headers, path.join('.')) : memberOf(properties, part)
}

function parsed(content: Buffer): unknown {
  try {
    return JSON.parse(content.toString())
  } catch {
    return undefined
  }
}

const entriesOf = (value: unknown): readonly (readonly [string, unknown])[] =>
  typeof value === 'object' && value !== null ? Object.entries(value) : []

const memberOf = (value: unknown, name: string): unknown => entriesOf(value).find(([one]) => one === name)?.[1]

const membersOf = (value: unknown, name: RegExp): readonly unknown[] =>
  entriesOf(value).flatMap(([one, member]) => (name.test(one) ? [member] : []))

const isId = (value: unknown): boolean => typeof value === 'number' || (typeof value === 'string' && value !== '')
