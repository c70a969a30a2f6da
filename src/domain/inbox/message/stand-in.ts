/**
 * Stand-in: the identity of a message without an id, for a consumer whose constraint recognises repeats.
 *
 * It only names the message while it waits, and in events. Two messages with one stand-in share one waiting row, so it covers
 * all that a handler can read. A sender's repeat may then get another one, so no key or id may be derived from it.
 *
 * @module
 */

import type { Delivery } from '../../../contracts/broker/contract.ts'
import { hash } from '../../../shared/crypto.ts'
import type { MessageIdentity } from './identity.ts'
import { STAND_IN_SOURCE } from './is-stand-in.ts'
import { toStored } from './stored-delivery.ts'

/** The broker changes these with each delivery. Attempts that crash the process must count for one message. */
const COUNTERS: ReadonlySet<string> = new Set(['x-delivery-count', 'x-acquired-count'])

export function standInFor(delivery: Delivery): MessageIdentity {
  const entries = Object.entries(delivery.headers).filter(([name]) => !COUNTERS.has(name))
  const headers = Object.fromEntries(entries.sort(([a], [b]) => (a < b ? -1 : 1)))
  const about = { type: undefined, orderingKey: undefined, ids: {} }
  const { body, ...rest } = toStored({ ...delivery, headers, deliveryCount: undefined }, about)
  return { id: hash('sha256', JSON.stringify([hash('sha256', body, 'hex'), rest]), 'hex'), source: STAND_IN_SOURCE }
}
