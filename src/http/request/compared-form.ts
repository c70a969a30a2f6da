/**
 * Compared form: the request by which two submits of a form are compared. Its body is a JSON object of the entries, without
 * the key and without the values that a page renews by itself. So encoding and boundary make no difference, and the options
 * for members of a JSON body work for fields.
 *
 * @module
 */

import type { RequestHeaders } from '../../fingerprint/request.ts'
import { hash } from '../../shared/crypto.ts'
import type { Exchange, RequestBody } from '../exchange.ts'
import { type FormEntry, formEntries } from './form-entries.ts'

type Head<Req> = Pick<Exchange<unknown, Req>, 'request' | 'method' | 'target' | 'headers'>

interface Compared<Req> {
  readonly head: Head<Req>
  readonly body: RequestBody
}

/** Tokens against forgery and answers of captchas, under the names that their libraries use. */
const RENEWED =
  /^(?:[_.-]*(?:x-)?[cx]srf[_-]?(?:middleware)?(?:token)?|authenticity_token|__RequestVerificationToken|(?:g-recaptcha|h-captcha|cf-turnstile)-response)$/i

/** undefined if the body is not a form. */
export function comparedForm<Req>(
  head: Head<Req>,
  body: RequestBody,
  keyField: string | undefined,
): Compared<Req> | undefined {
  const entries = formEntries(head.headers, body)
  if (entries === undefined) return undefined
  const { request, method, target, headers } = head
  return {
    head: { request, method, target: withoutRenewed(target), headers: asJson(headers) },
    body: { bytes: Buffer.from(comparedText(entries, keyField)), contentDecoded: true },
  }
}

/** JSON text. A name that occurs more than once has a list. */
function comparedText(entries: readonly FormEntry[], keyField: string | undefined): string {
  const fields = new Map<string, unknown[]>()
  for (const entry of entries) {
    if (entry.name === keyField || RENEWED.test(entry.name)) continue
    const values = fields.get(entry.name) ?? []
    values.push(comparedValue(entry))
    fields.set(entry.name, values)
  }
  const members = [...fields].map(([name, values]) => [name, values.length === 1 ? values[0] : values] as const)
  return JSON.stringify(Object.fromEntries(members))
}

function comparedValue(entry: FormEntry): unknown {
  if (entry.kind === 'text') return entry.value
  if (entry.kind === 'bytes') return { base64: entry.value.toString('base64') }
  const { headers, content } = entry.part
  const type = headers.find(([name]) => name === 'content-type')?.[1].toString('latin1') ?? ''
  return { name: entry.fileName, type, sha256: hash('sha256', content, 'hex') }
}

/** Forms with files have their token in the query, because its check comes before the parser of uploads. */
function withoutRenewed(target: string): string {
  const queryAt = target.indexOf('?')
  if (queryAt === -1) return target
  const pairs = target.slice(queryAt + 1).split('&')
  return `${target.slice(0, queryAt)}?${pairs.filter((pair) => !RENEWED.test(pair.split('=')[0] ?? '')).join('&')}`
}

function asJson(headers: RequestHeaders): RequestHeaders {
  const all = Symbol.iterator in headers ? Object.fromEntries(headers) : headers
  return { ...all, 'content-type': 'application/json', 'content-encoding': undefined }
}
