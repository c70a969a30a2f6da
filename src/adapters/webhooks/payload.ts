/**
 * Payload: parses the body of a post. No signature covers Content-Type, so JSON is recognised by its content.
 *
 * @module
 */

import type { WebhookPost } from '../../http/webhook/provider.ts'
import { parseExactly } from '../../shared/exact-json.ts'

export const FORM = 'application/x-www-form-urlencoded'
const ISO_TIME = /^\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:?\d\d)$/

/** Removes a byte order mark, which JSON.parse refuses. */
const decoder = new TextDecoder()

export function textOf(body: Uint8Array): string {
  return decoder.decode(body)
}

/** JSON, the fields of a form, or else the text. */
export function payloadOf({ body, headers }: WebhookPost): unknown {
  const text = textOf(body)
  const json = jsonOf(text)
  if (json !== undefined) return json
  return headers['content-type']?.toLowerCase().startsWith(FORM) === true ? formOf(text) : text
}

/** As `payloadOf`, for GitHub and Slack, whose forms may carry JSON in the field `payload`. */
export function payloadOrField(post: WebhookPost): unknown {
  const text = textOf(post.body)
  // JSON that is cut off would pass for a form with one field.
  if (/^\s*[{[]/.test(text)) return jsonOf(text) ?? text
  return text.startsWith('payload=')
    ? (jsonOf(new URLSearchParams(text).get('payload') ?? '') ?? text)
    : payloadOf(post)
}

/** A repeated field becomes a list. */
export function formOf(text: string): Record<string, string | string[]> {
  const fields = new Map<string, string | string[]>()
  for (const [name, value] of new URLSearchParams(text)) {
    const before = fields.get(name)
    if (Array.isArray(before)) before.push(value)
    else fields.set(name, before === undefined ? value : [before, value])
  }
  return Object.fromEntries(fields)
}

/** undefined: the text is not JSON. */
export function jsonOf(text: string): unknown {
  try {
    return parseExactly(text)
  } catch {
    return undefined
  }
}

/** Milliseconds; NaN if the text is not a time. */
export function instantOf(time: string): number {
  if (/^\d{1,11}(?:\.\d+)?$/.test(time)) return Number(time) * 1_000
  if (/^\d{13}$/.test(time)) return Number(time)
  return ISO_TIME.test(time) ? Date.parse(time) : Number.NaN
}
