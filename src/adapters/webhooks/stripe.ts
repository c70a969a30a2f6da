/**
 * Stripe. A delivery has a new time and signature, and may have another `pending_webhooks`.
 *
 * @see https://docs.stripe.com/webhooks
 * @module
 */

import type { WebhookProvider } from '../../http/webhook/provider.ts'
import { inOwnWords } from '../../shared/error-name.ts'
import { choiceOption } from '../../shared/options.ts'
import { DAY_MS } from '../../shared/time-units.ts'
import { memberOf } from '../../shared/unknown-values.ts'
import { defineProvider, type TimedOptions, toleranceOf, type Unchecked } from './define.ts'
import { hmacScheme } from './hmac.ts'

/** An event that holds the object as it was at that moment. */
export interface StripeSnapshotEvent {
  readonly object: 'event'
  readonly id: string
  readonly type: string
  /** Unix time, seconds. */
  readonly created: number
  readonly livemode: boolean
  readonly account?: string
  readonly data: { readonly object: Unchecked; readonly previous_attributes?: Unchecked }
}

/** An event that only refers to its object. */
export interface StripeThinEvent {
  readonly object: 'v2.core.event'
  readonly id: string
  readonly type: `v${number}.${string}`
  /** ISO 8601. */
  readonly created: string
  readonly livemode: boolean
  readonly context?: string | null
  readonly related_object?: { readonly id: string; readonly type: string; readonly url: string } | null
}

/** `object` distinguishes the two forms. */
export type StripeEvent = StripeSnapshotEvent | StripeThinEvent

export interface StripeOptions<Payload = StripeEvent> extends TimedOptions<Payload> {
  /** `true` runs only live events, `false` only test events. The others are acknowledged. Default: both run, but after a live event, a test event of a connected account gets 500. */
  readonly live?: boolean | undefined
  /**
   * How to treat the thin event `v1.X` if only the snapshot event `X` has a handler, and the reverse. `refuse` (default): warn
   * and respond with 500. `ignore`: acknowledge it, for a route that gets both styles on purpose.
   */
  readonly whenOtherStyle?: 'refuse' | 'ignore' | undefined
}

/**
 * Events of Stripe. For the types of its SDK, write `stripe<Stripe.Event>(...)`.
 *
 * @remarks
 * An event is identified by its `id`. Stripe retries for 3 days, and you can resend an event by hand for 30.
 *
 * An endpoint sends either snapshot events, or thin events such as `v1.payment_intent.succeeded`. If a route gets only thin events,
 * write `stripe<StripeThinEvent>(...)`. The two styles of one event have different ids. So a route with handlers for both styles of a
 * type throws, unless the option `id` gives them the same id. One function for all types runs for both styles, and causes a warning.
 *
 * @throws {TypeError} An option is missing, unknown or wrong.
 */
export function stripe<Payload = StripeEvent>(options: StripeOptions<Payload>): WebhookProvider<Payload> {
  const header = 'stripe-signature'
  const scheme = hmacScheme(
    { header, prefix: 'v1=', timestamp: { header, prefix: 't=' } },
    { name: 'stripe', toleranceMs: toleranceOf('stripe', options) },
  )
  const hasOwnId = typeof options?.id === 'function'
  const whenOther = choiceOption('stripe: whenOtherStyle', options?.whenOtherStyle, ['refuse', 'ignore'], 'refuse')
  const provider = defineProvider<Payload>(
    {
      name: 'stripe',
      options: ['toleranceMs', 'live', 'whenOtherStyle'],
      // Retries end after 3 days, but `stripe events resend` works for 30.
      repeatsForMs: 30 * DAY_MS,
      // A sandbox retries only three times.
      retriesOf: () => ({ deliveries: 4, forMs: 3 * DAY_MS }),
      scheme: { ...scheme, key: signingKey },
      idSource: 'the member id of the body',
      id: ({ payload }) => memberOf(payload, 'id'),
      type: ({ payload }) => memberOf(payload, 'type'),
      // Only the option id can make one event of a thin event and its snapshot, which then need the same account.
      account: ({ payload }) => memberOf(payload, 'account') ?? (hasOwnId ? contextOf(payload) : undefined),
      // A snapshot under its own id is the event that 0.2.0 may have run in its thin form.
      hadNoAccount: ({ payload }, id) => hasOwnId && (!memberOf(payload, 'account') || id === memberOf(payload, 'id')),
      time: ({ payload }) => memberOf(payload, 'created'),
      isLive: ({ payload }) => memberOf(payload, 'livemode'),
    },
    options,
  )
  const guarded = options.live === undefined && { read: refusingTestEvents(provider) }
  return { ...provider, ...guarded, styles: { refusesOther: whenOther === 'refuse', shareIds: hasOwnId } }
}

/** A live endpoint for Connect also gets the test events of connected accounts, whose payments have moved no money. */
function refusingTestEvents<Payload>(provider: WebhookProvider<Payload>): WebhookProvider<Payload>['read'] {
  let hasSeenLive = false
  return async (post, compressed) => {
    const reading = await provider.read(post, compressed)
    const event = reading.kind === 'events' ? reading.events[0] : undefined
    const isLive = memberOf(event?.payload, 'livemode')
    hasSeenLive ||= isLive === true
    if (reading.kind !== 'events' || !event?.account || isLive !== false || !hasSeenLive) return reading
    const error = new TypeError(
      'a test event of a connected account came after live events; set stripe({ live: true })',
    )
    return { ...reading, events: [{ ...event, failure: { error: inOwnWords(error) } }] }
  }
}

/** In an organisation, the context is a path such as `acct_platform/acct_connected`. */
function contextOf(payload: unknown): string | undefined {
  const context = memberOf(payload, 'context')
  return typeof context === 'string' ? context.split('/').at(-1) : undefined
}

function signingKey(secret: string): Buffer {
  if (!/^(?:[srp]k_(?:live|test)|we)_/.test(secret)) return Buffer.from(secret)
  throw new TypeError("stripe: secrets has an API key or an endpoint's id; pass the signing secret of the endpoint")
}
