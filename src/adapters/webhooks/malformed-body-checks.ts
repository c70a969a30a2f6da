/**
 * Malformed body checks: distinguishes a body that is text on purpose from one that is damaged. A handler would find no member in the latter, and the
 * event would be acknowledged.
 *
 * @module
 */

import type { WebhookPost } from '../../http/webhook/provider.ts'
import { jsonOf, textOf } from './payload.ts'

const JSON_TYPE = /^[^;]*[/+]json\s*(?:;|$)/i

export function isDeclaredJson({ headers }: WebhookPost): boolean {
  return JSON_TYPE.test(headers['content-type'] ?? '')
}

/** Some senders declare any text as JSON, also one value in each line. So the body must begin as JSON does, and fail there. */
export function isBrokenJson(post: WebhookPost): boolean {
  const text = textOf(post.body).trim()
  const lines = text.split('\n').filter((line) => line.trim() !== '')
  return isDeclaredJson(post) && /^[{[]/.test(text) && lines.some((line) => jsonOf(line) === undefined)
}

/** Whether the body ends with the end of its root element. */
export function isWholeXml({ body }: WebhookPost): boolean {
  const text = textOf(body).trim()
  const [start, root, empty] = /^(?:<\?[^>]*>\s*)?<([\w:.-]+)(?:\s[^>]*?)?(\/)?>/.exec(text) ?? []
  return empty === undefined ? root !== undefined && text.endsWith(`</${root}>`) : start === text
}
