/**
 * Store partition: the place of a request's record and writes in a partitioned store.
 *
 * @module
 */

import { checkedPartition } from '../../domain/operation/identity.ts'
import type { Exchange, RequestBody } from '../exchange.ts'
import type { Policy } from '../policy.ts'
import { hookBody, UNREAD } from './hook-body.ts'
import { asSetupError } from './operation-identity.ts'

/** @param body - Undefined for a request without a key whose body is too large or cannot be read. */
export function partitionOf<Req>(
  policy: Policy<Req>,
  exchange: Exchange<unknown, Req>,
  body: RequestBody | undefined,
): string | undefined {
  if (policy.partition === undefined) return undefined
  const partition = policy.partition(exchange.request, body === undefined ? UNREAD : hookBody(policy, exchange, body))
  try {
    return checkedPartition(partition)
  } catch (error) {
    throw asSetupError(policy.where, error)
  }
}
