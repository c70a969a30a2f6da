/**
 * UTF-8 post: a verified post with its body in UTF-8, the only charset that the parsers of providers read.
 *
 * @module
 */

import { isUtf8 } from 'node:buffer'
import { formPairs } from '../../fingerprint/form.ts'
import type { WebhookPost } from '../../http/webhook/provider.ts'
import { charsetOf, inUtf8 } from '../../shared/charset.ts'
import { FORM, jsonOf, textOf } from './payload.ts'

const TEXT_TYPE = /^\s*(?:$|text\/|[^;]*(?:json(?:l|lines|-seq)?|xml|csv|yaml|urlencoded)\s*(?:;|$))/i
/** Browsers send the first, and PayPal's notifications the second. */
const CHARSET_FIELDS: readonly string[] = ['_charset_', 'charset']

/** Returns `post` itself if it is UTF-8 or binary, and undefined if its text has invalid bytes. */
export function utf8Post(post: WebhookPost): WebhookPost | undefined {
  const type = post.headers['content-type'] ?? ''
  const charset = charsetOf(type)
  // A handler reads a binary body from `body`. JSON is recognised by its content, whichever type it has.
  if (!TEXT_TYPE.test(type) && !isJson(post.body)) return post
  // UTF-16 has zeros, and cannot be split into fields before it is decoded.
  const isForm = type.toLowerCase().startsWith(FORM) && !post.body.includes(0) && !isJson(post.body)
  const body = (isForm ? utf8Form : inUtf8)(post.body, charset)
  return body === post.body ? post : body && { ...post, body }
}

/** The charset applies to the bytes behind the percent signs. */
function utf8Form(body: Uint8Array, declared: string | undefined): Uint8Array | undefined {
  const pairs = formPairs(body)
  const named = pairs.find(([name]) => CHARSET_FIELDS.includes(name.toString()))?.[1].toString()
  // A field of the sender's data may be called `charset` too, so it only decides about a form that is not UTF-8.
  const charset = declared ?? (pairs.flat().every((bytes) => isUtf8(bytes)) ? undefined : named)
  const fields: [string, string][] = []
  let isChanged = false
  for (const pair of pairs) {
    const [name, value] = pair.map((bytes) => inUtf8(bytes, charset))
    if (name === undefined || value === undefined) return undefined
    isChanged ||= name !== pair[0] || value !== pair[1]
    fields.push([textOf(name), textOf(value)])
  }
  return isChanged ? Buffer.from(String(new URLSearchParams(fields))) : body
}

function isJson(body: Uint8Array): boolean {
  return jsonOf(textOf(body)) !== undefined
}
