/**
 * Stored event: the scope, key and payload of the job that keeps an event.
 *
 * @module
 */

import type { Job } from '../../domain/job/kind.ts'
import { parseExactly, stringifyExactly } from '../../shared/exact-json.ts'
import { NO_BODY } from '../response/response.ts'
import { keyOf, type Scoped } from './apply.ts'
import { senderScope, sendersOf } from './id-collisions.ts'
import type { Setup } from './setup.ts'

export const PARKED = 'parked'

export interface StoredEvent extends Scoped {
  /** Of the post, if a function finds the secrets of a route without a scope. */
  readonly path?: string | undefined
}

/**
 * Without the post: its headers and query may hold credentials, and its body other events. A `bigint` keeps its digits.
 *
 * @param sender - Gives the job an id of its own, if a route with other secrets has the event's id.
 */
export function parkedJobOf(
  route: Pick<Setup<unknown>, 'from' | 'scope'>,
  scoped: Scoped,
  sender?: string,
): Job<string> {
  const { event, subtype, scope, former, secretHashes = route.from.secretHashes } = scoped
  const { id, type, payload, account, endpoint } = event
  const needsPath = route.scope === undefined && route.from.secretHashes.length === 0 && secretHashes.length > 0
  const stored = {
    event: { id, type, payload, account, endpoint },
    subtype,
    scope,
    former,
    secretHashes: sendersOf(secretHashes),
    path: needsPath ? event.url.split('?', 1)[0] : undefined,
  }
  const owner = sender === undefined ? scope : senderScope(scope, sender)
  return { scope: [...owner, PARKED], key: keyOf(id), payload: stringifyExactly(stored) }
}

export function storedEventOf(text: string): StoredEvent {
  const stored = parseExactly(text) as StoredEvent
  return { ...stored, event: { ...stored.event, url: '', headers: {}, body: NO_BODY } }
}
