/**
 * Erasure digests: digests of a message's headers, ordering key and fields. They are stored with data that outlives the message, so that
 * `erase` finds this data by the same matches as the message.
 *
 * A field may be a PIN, which a plain digest would give away (T4). So fields only get digests under a fingerprint secret.
 *
 * @module
 */

import { type FingerprintSecrets, ringOf } from '../../../fingerprint/stored.ts'
import { createHmac, hash } from '../../../shared/crypto.ts'
import { jsonOf } from './body.ts'
import { ofEnvelope } from './framework-envelopes.ts'
import { shortened } from './identity.ts'
import type { ReceivedMessage } from './message.ts'
import { storable } from './stored-delivery.ts'

type Value = string | number | bigint
export type Name =
  | { readonly orderingKey: string }
  | { readonly header: string; readonly value: Value }
  | { readonly field: string; readonly value: Value }

type Named = Pick<ReceivedMessage, 'headers' | 'orderingKey' | 'bytes' | 'contentEncoding'>

const DIGEST_CHARS = 16
/** Followed by the id of the secret. The list has it only if it has the digests of all fields. */
const FIELDS = 'fields:'
/** A larger or a compressed body gets no digests, which bounds the work and the row. */
const BODY_BYTES_MAX = 65_536
const PATH_CHARS_MAX = 1_000

/**
 * The digests, separated by spaces.
 *
 * @param rowId - Equal names get different digests in each row.
 * @param key - The ordering key that the consumer has chosen.
 */
export function namesOf(rowId: string, message: Named, secrets?: FingerprintSecrets, key?: string): string {
  const names: Name[] = [key, message.orderingKey].flatMap((one) => (one === undefined ? [] : { orderingKey: one }))
  for (const [header, given] of Object.entries(message.headers)) {
    for (const value of [given].flat().map(textOf)) if (value !== undefined) names.push({ header, value })
  }
  const digests = new Set(names.map((name) => digestOf(rowId, name)))
  if (secrets !== undefined && message.contentEncoding === undefined && message.bytes.byteLength <= BODY_BYTES_MAX) {
    const salt = fieldSalt(rowId, secrets.current, secrets) ?? ''
    digests.add(FIELDS + secrets.current)
    for (const field of fieldsOf(jsonWithData(() => message.bytes))) digests.add(digestOf(salt, field))
  }
  return [...digests].join(' ')
}

/** undefined: the list has no digests of fields, or none that this process can compare. */
export function hasName(
  names: string,
  rowId: string,
  name: Name,
  secrets: FingerprintSecrets | undefined,
): boolean | undefined {
  const digests = names.split(' ')
  const secretId = digests.find((one) => one.startsWith(FIELDS))?.slice(FIELDS.length)
  const salt = 'field' in name ? fieldSalt(rowId, secretId, secrets) : rowId
  return salt === undefined ? undefined : digests.includes(digestOf(salt, name))
}

export function hasFields(names: string): boolean {
  return names.includes(FIELDS)
}

/** A field has one for each secret. */
export function digestsOfName(rowId: string, name: Name, secrets: FingerprintSecrets | undefined): string[] {
  if (!('field' in name)) return [digestOf(rowId, name)]
  const ids = secrets === undefined ? [] : [...ringOf(secrets).keys.keys()]
  return ids.map((id) => digestOf(fieldSalt(rowId, id, secrets) ?? '', name))
}

/** The JSON of a body. For an envelope it is a list with the data too, so that a path may start at either. */
export function jsonWithData(bytes: () => Uint8Array): unknown {
  const json = jsonOf(bytes)
  const data = json === undefined ? undefined : ofEnvelope(bytes())?.content?.data
  return data === undefined ? json : [json, jsonOf(() => data.bytes)]
}

/** Each value with its path, such as `buyer.id`. Without recursion, because a sender decides how deep its lists are. */
export function* fieldsOf(json: unknown): Iterable<{ readonly field: string; readonly value: string }> {
  const open: [unknown, string | undefined][] = [[json, undefined]]
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    const [found, field] = next
    if (field !== undefined && field.length > PATH_CHARS_MAX) continue
    const value = textOf(found)
    if (value !== undefined && field !== undefined) yield { field, value }
    if (Array.isArray(found)) for (const item of found) open.push([item, field])
    else if (typeof found === 'object' && found !== null) {
      for (const [name, member] of Object.entries(found)) open.push([member, field ? `${field}.${name}` : name])
    }
  }
}

export function textOf(value: unknown): string | undefined {
  if (value instanceof Uint8Array) return Buffer.from(value).toString('utf8')
  return typeof value === 'string' || typeof value === 'number' || typeof value === 'bigint' ? String(value) : undefined
}

function fieldSalt(rowId: string, secretId = '', secrets?: FingerprintSecrets): string | undefined {
  const secret = secrets && ringOf(secrets).keys.get(secretId)
  return secret && createHmac('sha256', secret).update(`effectively-once names 1\n${rowId}`).digest('base64')
}

function digestOf(salt: string, name: Name): string {
  const parts =
    'orderingKey' in name
      ? [shortened(storable(name.orderingKey))]
      : ['field' in name ? name.field : name.header.toLowerCase(), String(name.value)]
  return hash('sha256', JSON.stringify([salt, ...parts]), 'base64').slice(0, DIGEST_CHARS)
}
