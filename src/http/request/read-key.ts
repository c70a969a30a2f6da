/**
 * Reads the key of a request: from its header, or with `keyFrom: { field }` from its body.
 *
 * @module
 */

import { hasTooManyFields } from '../../fingerprint/form.ts'
import type { Exchange, ReadBody, RequestBody } from '../exchange.ts'
import type { Policy } from '../policy.ts'
import type { FormEntry } from './form-entries.ts'
import { type ParsedKey, parseKey } from './key.ts'
import { fieldKey } from './key-from-field.ts'
import { requestHeader } from './read-header.ts'

type UnreadKey = { readonly key?: undefined; readonly error: Exclude<ReadBody, RequestBody> }

export type KeyOfRequest = (ParsedKey | UnreadKey) & {
  /** Set if the key was looked for in this body. */
  readonly body?: RequestBody
  /** Set if that body is a form. */
  readonly entries?: readonly FormEntry[] | undefined
}

/** A body that is too large may have a key, so it is an error even if keys are optional. */
export async function readKey<Req>(policy: Policy<Req>, exchange: Exchange<unknown, Req>): Promise<KeyOfRequest> {
  if (policy.keyField === undefined) return parseKey(exchange.keyLines, policy.strictKeys)
  const body = withinLimit(exchange, await exchange.body(policy.bodyBytesMax))
  return typeof body === 'string' ? { error: body } : { ...fieldKey(policy, policy.keyField, exchange, body), body }
}

/** For a request that may run unguarded. A body that cannot be read has no key, so a PUT still takes an upload of any size. */
export async function peekKey<Req>(policy: Policy<Req>, exchange: Exchange<unknown, Req>): Promise<ParsedKey> {
  if (policy.keyField === undefined) return parseKey(exchange.keyLines, policy.strictKeys)
  const body = withinLimit(exchange, await exchange.peekBody(policy.bodyBytesMax).catch(() => 'gone' as const))
  return typeof body === 'string' ? { error: 'missing' } : fieldKey(policy, policy.keyField, exchange, body)
}

function withinLimit({ headers }: Pick<Exchange<unknown, unknown>, 'headers'>, body: ReadBody): ReadBody {
  return typeof body === 'object' && hasTooManyFields(requestHeader(headers, 'content-type'), body.bytes)
    ? 'too-large'
    : body
}
