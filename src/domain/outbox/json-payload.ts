/**
 * JSON payload: the text of a message's payload.
 *
 * A value that JSON.stringify would change silently is refused before it can reach a queue: a Map would become `{}`, and
 * NaN null. As everywhere in JavaScript, undefined members are left out and `toJSON` is called. Half an emoji becomes
 * its escape, and a BigInt that a number would round keeps its digits: both come from users' data, not from a mistake.
 *
 * @module
 */

import { isLongInteger, stringifyExactly } from '../../shared/exact-json.ts'
import {
  JSON_DEPTH_MAX,
  type JsonKey,
  JsonWalk,
  jsonPath,
  refusePart,
  refuseUnwritable,
} from '../../shared/json-walk.ts'
import { isPlain } from '../../shared/unknown-values.ts'

/** @throws {TypeError} The message names the path, never the value. */
export function jsonPayload(value: unknown): string {
  if (value === undefined) throw new TypeError('message.payload is missing; use null for an empty message')
  const walk = new PayloadWalk()
  walk.walk(value)
  const text = walk.isLong ? stringifyExactly(value) : (JSON.stringify(value) as string | undefined)
  if (text === undefined) throw walk.error([], 'has a toJSON that returns nothing')
  return text
}

class PayloadWalk extends JsonWalk {
  isLong = false

  error(path: readonly JsonKey[], why: string): Error {
    return new TypeError(`message.payload at ${jsonPath(path)} ${why}`)
  }

  leaf(value: unknown): string | undefined {
    if (isLongInteger(value)) this.isLong = true
    else refuseUnwritable(value)
    return value === undefined ? undefined : ''
  }

  convert(value: object, key: JsonKey): unknown {
    if (ArrayBuffer.isView(value)) refusePart('contains bytes; pass them as base64 text, or as the whole payload')
    const { toJSON } = value as { readonly toJSON?: unknown }
    if (typeof toJSON !== 'function') return value
    const converted: unknown = Reflect.apply(toJSON, value, [String(key)])
    return converted === null && value instanceof Date ? refusePart('is an invalid Date') : converted
  }

  enter(value: object, isTooDeep: boolean): void {
    if (isTooDeep) refusePart(`is nested deeper than ${JSON_DEPTH_MAX}, or a cycle`)
    if (!Array.isArray(value) && !isPlain(value)) refusePart('is not plain data (a Map, a Set or a class instance?)')
  }

  override addItem(_text: string, item: string | undefined): string {
    return item ?? refusePart('is undefined or a gap')
  }
}
