/**
 * Entries: the names and values of a submitted form, from its bytes or from the result of a body parser.
 *
 * @module
 */

import { isUtf8 } from 'node:buffer'
import { formPairs } from '../../fingerprint/form.ts'
import { parseMediaType } from '../../fingerprint/media-type.ts'
import { type MultipartPart, multipartParts } from '../../fingerprint/multipart.ts'
import type { RequestHeaders } from '../../fingerprint/request.ts'
import type { RequestBody } from '../exchange.ts'
import { requestHeader } from './read-header.ts'

export type FormEntry =
  | { readonly kind: 'text'; readonly name: string; readonly value: string }
  | { readonly kind: 'file'; readonly name: string; readonly fileName: string; readonly part: MultipartPart }
  /** Name or value is not UTF-8. As text, different bytes would be equal. */
  | { readonly kind: 'bytes'; readonly name: string; readonly value: Buffer }

const URLENCODED = 'application/x-www-form-urlencoded'
const MULTIPART = 'multipart/form-data'

/** Whether the request has a media type that browsers give to forms. */
export function isFormRequest(headers: RequestHeaders): boolean {
  const essence = parseMediaType(requestHeader(headers, 'content-type') ?? '')?.essence
  return essence === URLENCODED || essence === MULTIPART
}

/** The entries in order; undefined if the body is not a form, or is malformed or compressed. */
export function formEntries(headers: RequestHeaders, body: RequestBody): FormEntry[] | undefined {
  if (!isFormRequest(headers)) return undefined
  if (body.bytes === undefined) return parsedEntries(body.parsed)
  if (!body.contentDecoded && (requestHeader(headers, 'content-encoding') ?? 'identity') !== 'identity')
    return undefined
  const type = parseMediaType(body.contentType ?? requestHeader(headers, 'content-type') ?? '')
  if (type?.essence === URLENCODED) return formPairs(body.bytes).map(([name, value]) => entryOf(name, value))
  const entries = multipartParts(body.bytes, type?.parameters.get('boundary') ?? '')?.map(partEntry)
  return entries?.every((entry) => entry !== undefined) === true ? entries : undefined
}

function entryOf(name: Buffer, value: Buffer): FormEntry {
  if (isUtf8(name) && isUtf8(value)) return { kind: 'text', name: name.toString(), value: value.toString() }
  return { kind: 'bytes', name: name.toString('latin1'), value }
}

/** The form in which browsers and `FormData` write it. Quotes in names are percent-encoded. */
const DISPOSITION = /^form-data; ?name=(?:"([^"]*)"|([\w.-]+))(?:; ?filename="(.*)")?(;.*)?$/is

function partEntry(part: MultipartPart): FormEntry | undefined {
  const [line, another] = part.headers.filter(([name]) => name === 'content-disposition')
  const found = DISPOSITION.exec(line?.[1].toString('latin1') ?? '')
  if (found === null || another !== undefined) return undefined
  const [, quoted, bare, fileName, rest] = found
  const name = Buffer.from(quoted ?? bare ?? '', 'latin1')
  if (fileName === undefined && rest === undefined) return entryOf(name, part.content)
  return { kind: 'file', name: name.toString(), fileName: Buffer.from(fileName ?? '', 'latin1').toString(), part }
}

function parsedEntries(parsed: unknown): FormEntry[] | undefined {
  if (typeof parsed !== 'object' || parsed === null) return undefined
  return Object.entries(parsed).flatMap(([name, value]) => flattened(name, value))
}

/** Undoes the nesting of parsers such as `qs`, so that the same parser makes the same value of these entries. */
function flattened(name: string, value: unknown): FormEntry[] {
  if (!isNested(value)) return [{ kind: 'text', name, value: value instanceof Date ? value.toJSON() : String(value) }]
  if (Array.isArray(value) && value.length > 1 && !value.some(isNested)) {
    return value.flatMap((item) => flattened(name, item))
  }
  return Object.entries(value).flatMap(([member, item]) => flattened(`${name}[${member}]`, item))
}

/** A validator before the guard may have converted a value to a date. */
function isNested(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !(value instanceof Date)
}
