/**
 * Match: whether a stored message belongs to a customer. Messages have no scope, so the operator says where they name one.
 *
 * @module
 */

import type { StoredMessage } from '../../../contracts/store/eraser.ts'
import type { KeyRing } from '../../../encryption/key-ring.ts'
import { isEncrypted, keyMissing } from '../../../encryption/text.ts'
import { isOnceError } from '../../../shared/errors.ts'
import { describe, refuseUnknownOptions } from '../../../shared/options.ts'
import { decryptedDelivery } from '../../encrypted/delivery.ts'
import { decryptedMessage, refuseLocked } from '../../encrypted/message.ts'
import { decryptedResult } from '../../encrypted/result.ts'
import { readJson } from '../../inbox/message/body.ts'
import { inflatedBody } from '../../inbox/message/compression.ts'
import { normalisedId, shortened } from '../../inbox/message/identity.ts'
import { retoStored, storable } from '../../inbox/message/stored-delivery.ts'
import { jsonOfResult, requestHas, UNREADABLE_RESULT } from '../../inbox/message/stored-result.ts'

/** One way in which messages name a customer. Values are compared as text, so `42` matches `"42"`. */
export type MessageMatch =
  | { readonly orderingKey: string }
  | { readonly messageId: string }
  /** A header of this name, in any case, has this value. */
  | { readonly header: string; readonly value: string | number | bigint }
  /** A member of the JSON body has this value, for example `customer.id`. A list on the path matches if one of its items does. */
  | { readonly field: string; readonly value: string | number | bigint }

interface Content {
  readonly headers: Readonly<Record<string, unknown>>
  readonly json: unknown
}

const MATCHES_MAX = 1_000
const INFLATING = { decode: 'json', inflatedBytesMax: 134_217_728 } as const
const FORMS = '{ orderingKey }, { messageId }, { header, value } or { field, value }'

/** @throws {TypeError} naming the member. */
export function checkMatches(given: MessageMatch | readonly MessageMatch[]): readonly MessageMatch[] {
  const matches = [given].flat()
  if (matches.length === 0 || matches.length > MATCHES_MAX) {
    throw new TypeError(`once.admin.erase: messages takes 1 to ${MATCHES_MAX} of ${FORMS}`)
  }
  for (const match of matches) {
    const names = typeof match === 'object' && match !== null ? Object.keys(match) : []
    const kind = ['orderingKey', 'messageId', 'header', 'field'].find((name) => names.includes(name))
    if (kind === undefined) throw new TypeError(`once.admin.erase: messages takes ${FORMS}, got ${describe(match)}`)
    const members = kind === 'header' || kind === 'field' ? [kind, 'value'] : [kind]
    refuseUnknownOptions('once.admin.erase messages', match, members)
    for (const name of members) {
      const value: unknown = Reflect.get(match, name)
      const isNumber = name === 'value' && (typeof value === 'bigint' || Number.isSafeInteger(value))
      if (isNumber || (typeof value === 'string' && value !== '')) continue
      throw new TypeError(`once.admin.erase: messages.${name} takes text that is not empty, got ${describe(value)}`)
    }
  }
  return matches
}

/**
 * The content is only read if id and ordering key do not decide. `unreadable`: the row is damaged.
 *
 * @throws {OnceError} SECRET_MISSING.
 */
export function isMatch(
  message: StoredMessage,
  matches: readonly MessageMatch[],
  ring: KeyRing | undefined,
): boolean | 'unreadable' {
  if (matches.some((match) => isNamedBy(message, match))) return true
  if (message.of === 'result') return isResultOf(message.row, message.content, matches, ring)
  const ofContent = matches.filter((match) => 'value' in match)
  if (ofContent.length === 0) return false
  // A plain row from before `refusePlain` has to be found too.
  const content = contentOf(message, ring && { ...ring, refusePlain: false })
  if (content === undefined) return 'unreadable'
  return ofContent.some((match) => {
    const value = String(match.value)
    if ('field' in match) return hasValue(content.json, match.field.split('.'), value)
    const name = match.header.toLowerCase()
    return Object.entries(content.headers).some(([own, one]) => own.toLowerCase() === name && hasValue(one, [], value))
  })
}

function isNamedBy({ orderingKey, messageId }: StoredMessage, match: MessageMatch): boolean {
  // The inbox stores a hash in place of a long key or id.
  const isSame = (stored: string | undefined, given: string) =>
    stored === given || stored === shortened(storable(given))
  if ('orderingKey' in match) return isSame(orderingKey, match.orderingKey)
  if (!('messageId' in match)) return false
  // Outbox and inbox store every form of a UUID in lower case with dashes.
  return isSame(messageId, match.messageId) || (messageId !== undefined && messageId === normalisedId(match.messageId))
}

/** Header and ordering key are those of the request, whose body is not stored. A field is one of the result. */
function isResultOf(
  markId: string,
  stored: string,
  matches: readonly MessageMatch[],
  ring: KeyRing | undefined,
): boolean | 'unreadable' {
  if (matches.every((match) => 'messageId' in match)) return false
  const text = ring === undefined ? stored : decryptedResult(stored, markId, { ...ring, refusePlain: false })
  if (isEncrypted(text)) throw keyMissing(text, 'The result of a consumer')
  if (text === UNREADABLE_RESULT) return 'unreadable'
  const json = jsonOf(() => Buffer.from(jsonOfResult(text)))
  return matches.some((match) => {
    if ('field' in match) return hasValue(json, match.field.split('.'), String(match.value))
    return !('messageId' in match) && requestHas(text, markId, match)
  })
}

function contentOf(message: Exclude<StoredMessage, { of: 'result' }>, ring: KeyRing | undefined): Content | undefined {
  if (message.of === 'outbox') {
    const row = ring === undefined ? message.content : decryptedMessage(message.content, ring)
    refuseLocked([row])
    if (row.encoding === 'encrypted') return undefined
    const body = Buffer.from(row.payload, row.encoding.endsWith('base64') ? 'base64' : 'utf8')
    const headers = { ...(jsonOf(() => Buffer.from(row.headers)) as Content['headers']) }
    return { headers, json: jsonOf(() => body) }
  }
  try {
    const routing = { queue: '', topic: '', type: '', contentType: undefined, orderingKey: '', sentAtMs: 0 }
    const delivery = retoStored({ ...routing, ...decryptedDelivery(message.content, message.markId, ring) })
    return { headers: delivery.headers, json: jsonOf(() => inflatedBody(delivery, INFLATING)) }
  } catch (error) {
    if (isOnceError(error, 'RESULT_UNAVAILABLE')) return undefined
    throw error
  }
}

/** A body that is not JSON has no fields. */
function jsonOf(bytes: () => Uint8Array): unknown {
  try {
    return readJson(bytes())
  } catch {
    return undefined
  }
}

/** Without recursion, because a sender decides how deep its lists are. */
function hasValue(root: unknown, path: readonly string[], value: string): boolean {
  const open: [unknown, number][] = [[root, 0]]
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    const [found, depth] = next
    const name = path[depth]
    if (Array.isArray(found)) for (const item of found) open.push([item, depth])
    else if (name === undefined && textOf(found) === value) return true
    else if (name !== undefined && typeof found === 'object' && found !== null && Object.hasOwn(found, name)) {
      open.push([Reflect.get(found, name), depth + 1])
    }
  }
  return false
}

function textOf(value: unknown): string | undefined {
  if (value instanceof Uint8Array) return Buffer.from(value).toString('utf8')
  return typeof value === 'string' || typeof value === 'number' || typeof value === 'bigint' ? String(value) : undefined
}
