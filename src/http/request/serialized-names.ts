/**
 * Serialized names: asks a route's `serializeBy` for the names of a request.
 *
 * @module
 */

import { digestsOf, type NameSource } from '../../domain/operation/serialize-by.ts'
import type { Exchange, RequestBody } from '../exchange.ts'
import { awaitHook } from '../hooks.ts'
import type { Policy } from '../policy.ts'
import { hookBody, UNREAD } from './hook-body.ts'
import { asSetupError } from './operation-identity.ts'

/** @param body - Undefined for a request without a key whose body cannot be read. */
export function namesOfRequest<Req>(
  policy: Policy<Req>,
  exchange: Exchange<unknown, Req>,
  body: RequestBody | undefined,
): NameSource | undefined {
  const { serializeBy } = policy
  if (serializeBy === undefined) return undefined
  return async () => {
    const shown = body === undefined ? UNREAD : hookBody(policy, exchange, body)
    const names = await awaitHook(policy, serializeBy(exchange.request, shown))
    try {
      return digestsOf(names)
    } catch (error) {
      throw asSetupError(policy.where, error)
    }
  }
}
