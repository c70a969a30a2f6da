/**
 * Shared ids: a record names the type and the secrets of its event, so any process can notice a repeat that may be another event.
 *
 * @module
 */

import { KEY_BYTES_MAX } from '../../domain/operation/identity.ts'
import type { Reporter } from '../../shared/reporter.ts'
import type { WebhookEvent } from './provider.ts'
import type { Setup } from './setup.ts'

/** Enough to distinguish senders, and too little to confirm a guessed secret. */
const SENDER_DIGITS = 4

type Route = Pick<Setup<unknown>, 'from' | 'scope' | 'label'>

interface Received {
  readonly event: WebhookEvent
  readonly secretHashes?: readonly string[] | undefined
}

/** Members of a record's outcome, next to those of its response. */
export interface Origin {
  readonly eventType?: string
  readonly senders?: readonly string[]
}

/** Routes with equal scopes share their ids on purpose, so only a route without a scope names its secrets. */
export function originOf(
  { from, scope }: Route,
  { event: { type }, secretHashes = from.secretHashes }: Received,
): Origin {
  const senders = scope === undefined ? sendersOf(secretHashes) : []
  return {
    ...(type === undefined ? {} : { eventType: type.slice(0, KEY_BYTES_MAX).toWellFormed() }),
    ...(senders.length === 0 ? {} : { senders }),
  }
}

export function sendersOf(secretHashes: readonly string[]): string[] {
  return secretHashes.map((hash) => hash.slice(0, SENDER_DIGITS))
}

/** @param first - Of the event that made this one a repeat. */
export function reportSharedId(reporter: Reporter, route: Route, origin: Origin, first: Origin): void {
  const { eventType, senders } = origin
  if (senders !== undefined && first.senders?.some((sender) => senders.includes(sender)) === false) {
    const cause = 'took an event for a repeat, but a route with other secrets has stored its id'
    const next = 'Unless you have just replaced the secret, two senders share ids: give the newer route a scope'
    reporter.trouble('webhook-shared-scope', `${route.label} ${cause}. ${next}.`, route.label)
  } else if (first.eventType !== undefined && plainType(first.eventType) !== plainType(eventType)) {
    const cause = `got events of different types with the same id in ${route.from.idSource}, and took the later one for a repeat`
    const next = "If they are different events, add the type to the provider's option id."
    reporter.report('webhook-id-shared', `${route.label} ${cause}. ${next}`)
  }
}

/** Stripe's thin event `v1.customer.created` reports the same change as `customer.created`. */
function plainType(type: string | undefined): string | undefined {
  return type?.replace(/^v1\./, '')
}
