/**
 * Partition: the place of a request's record and writes in a partitioned store.
 *
 * @module
 */

import { checkedPartition } from '../../domain/operation/identity.ts'
import type { RequestBody } from '../exchange.ts'
import type { Policy } from '../policy.ts'
import { asSetupError, hookBody } from './intent.ts'

const UNREAD = { bytes: undefined, json: () => undefined }

/** @param body - Undefined for a request without a key whose body is too large or cannot be read. */
export function partitionOf<Req>(policy: Policy<Req>, request: Req, body: RequestBody | undefined): string | undefined {
  if (policy.partition === undefined) return undefined
  const partition = policy.partition(request, body === undefined ? UNREAD : hookBody(body))
  try {
    return checkedPartition(partition)
  } catch (error) {
    throw asSetupError(policy.where, error)
  }
}
