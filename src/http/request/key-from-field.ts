/**
 * Key from a field: the key of a request whose route has `keyFrom: { field }`, from a form or a JSON body.
 *
 * @module
 */

import type { Exchange, RequestBody } from '../exchange.ts'
import type { Policy } from '../policy.ts'
import type { Matched } from '../reports/route-name.ts'
import { type FormEntry, formEntries } from './form-entries.ts'
import { hookBody } from './hook-body.ts'
import { KEY_LENGTH_MAX, type ParsedKey } from './key.ts'

/** `entries`: undefined if the body is not a form. */
export type FieldKey = ParsedKey & { readonly entries: readonly FormEntry[] | undefined }

/** The characters of a quoted header. */
const ASCII = /^[ -~]+$/
const INTEGER = /^-?\d+$/
/** Applications put the key of a form into their pages again. */
const MARKUP = /["'<>&]/

export function fieldKey<Req>(
  policy: Policy<Req>,
  field: string,
  exchange: Pick<Exchange<unknown, unknown>, 'headers'> & Matched,
  body: RequestBody,
): FieldKey {
  const { headers } = exchange
  const entries = formEntries(headers, body)
  if (entries === undefined) {
    const read = (parse?: typeof withDigits) => memberOf(hookBody(policy, { headers }, body, parse).json(), field)
    const value = read()
    if (body.bytes === undefined && isRounded(value) && Number.isInteger(value))
      policy.warnings.roundsKey(exchange, field)
    return { ...keyOf(isRounded(value) ? read(withDigits) : value), entries }
  }
  const [entry, another] = entries.filter(({ name }) => name === field)
  if (another !== undefined) return { error: 'multiple', entries }
  if (policy.form !== undefined && entry?.kind === 'text' && MARKUP.test(entry.value))
    return { error: 'malformed', entries }
  return { ...keyOf(entry?.kind === 'text' ? entry.value : entry), entries }
}

/** A member with the whole name comes before a path of members. */
function memberOf(json: unknown, field: string): unknown {
  return own(json, field) ?? field.split('.').reduce(own, json)
}

function own(value: unknown, name: string): unknown {
  return typeof value === 'object' && value !== null && Object.hasOwn(value, name)
    ? Reflect.get(value, name)
    : undefined
}

/** Such a number may stand for the key of another request. */
function isRounded(value: unknown): boolean {
  return typeof value === 'number' && !Number.isSafeInteger(value)
}

/** Gives each long integer as its text. It is several times slower than the plain parser. */
function withDigits(text: string): unknown {
  return JSON.parse(text, (_name, value: unknown, { source = '' }: { source?: string } = {}) =>
    isRounded(value) && INTEGER.test(source) ? source : value,
  )
}

function keyOf(value: unknown): ParsedKey {
  if (value === undefined || value === null || value === '') return { error: 'missing' }
  const key = typeof value === 'bigint' || (typeof value === 'number' && !isRounded(value)) ? String(value) : value
  if (typeof key !== 'string' || !ASCII.test(key)) return { error: 'malformed' }
  return key.length > KEY_LENGTH_MAX ? { error: 'too_long' } : { key }
}
