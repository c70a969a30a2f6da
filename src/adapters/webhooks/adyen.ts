/**
 * Adyen. A post about payments is a list of items, each with a signature over eight of its members. A repeat may have another
 * `eventDate`. Posts of its other APIs are signed in a header and have no id.
 *
 * @see https://docs.adyen.com/development-resources/webhooks/handle-webhook-events
 * @module
 */

import { wholeReply } from '../../http/webhook/handler-reply.ts'
import type { WebhookPost, WebhookProvider } from '../../http/webhook/provider.ts'
import { DAY_MS } from '../../shared/time-units.ts'
import { memberOf } from '../../shared/unknown-values.ts'
import { defineProvider, NO_MATCH, type ProviderOptions, type Scheme, type Unchecked } from './define.ts'
import { hmacOf, hmacScheme, isSameText } from './hmac.ts'
import { jsonOf, textOf } from './payload.ts'

export interface AdyenOptions<Payload = Unchecked> extends ProviderOptions<Payload> {
  /** `true` runs only live events, `false` only test events. The others are acknowledged. Default: both run. */
  readonly live?: boolean | undefined
}

const SIGNED = [
  ['pspReference'],
  ['originalReference'],
  ['merchantAccountCode'],
  ['merchantReference'],
  ['amount', 'value'],
  ['amount', 'currency'],
  ['eventCode'],
  ['success'],
] as const

/**
 * Events of Adyen, in JSON. The payload is one `NotificationRequestItem`, and the type its `eventCode`. Webhooks with the
 * header `HmacSignature` need the option `id`. `sign` takes one item or a list of them.
 *
 * @remarks
 * An event is identified by `pspReference`, `eventCode` and `success`, and a `RECURRING_CONTRACT` also by `originalReference`. The
 * signature covers only the references, the merchant account, the amount, `eventCode` and `success`.
 *
 * Each event of a post has its own transaction. If one fails, the others commit, and the post gets a 5xx.
 *
 * @throws {TypeError} An option is missing, unknown or wrong.
 */
export function adyen<Payload = Unchecked>(options: AdyenOptions<Payload>): WebhookProvider<Payload> {
  return defineProvider(
    {
      name: 'adyen',
      options: ['live'],
      repeatsForMs: 30 * DAY_MS,
      // The route acknowledges the eighth failure. Adyen pauses for 8 hours at most, so after a day it has stopped.
      retriesOf: () => ({ deliveries: 8, forMs: DAY_MS }),
      scheme: scheme(),
      events: ({ payload }) => itemsOf(payload) ?? [payload],
      idSource: 'the members pspReference, eventCode and success',
      id: ({ payload }) => [...referenceOf(payload), ...paymentOf(payload)],
      formerId: ({ payload }) => referenceOf(payload),
      type: ({ payload }) => memberOf(payload, 'eventCode') ?? memberOf(payload, 'type'),
      account: ({ payload }) => memberOf(payload, 'merchantAccountCode'),
      time: ({ payload }) => memberOf(payload, 'eventDate'),
      isLive: ({ payload }) => LIVE.get(memberOf(payload, 'live') ?? memberOf(payload, 'environment')),
      // Endpoints that were set up before any 2xx counted still need this text.
      acknowledge: (status) => wholeReply({ status, body: '[accepted]' }),
    },
    options,
  )
}

const LIVE: ReadonlyMap<unknown, boolean> = new Map([
  ['true', true],
  ['live', true],
  ['false', false],
  ['test', false],
])

function referenceOf(item: unknown): unknown[] {
  return ['pspReference', 'eventCode', 'success'].map((name) => memberOf(item, name))
}

/** In a RECURRING_CONTRACT, `pspReference` is the token of the card, which all payments with that card share. */
function paymentOf(item: unknown): unknown[] {
  const payment = memberOf(item, 'originalReference')
  return memberOf(item, 'eventCode') === 'RECURRING_CONTRACT' && payment ? [payment] : []
}

const UNSIGNED = {
  ...NO_MATCH,
  cause: 'An item has no additionalData.hmacSignature. If Adyen sent it, generate an HMAC key for the webhook there',
} as const
const NOT_JSON = {
  kind: 'refused',
  reason: 'missing-header',
  cause: 'The post is a form or XML. If Adyen sent it, choose JSON for the webhook there',
} as const

function isOtherFormat({ headers }: WebhookPost): boolean {
  return headers['hmacsignature'] === undefined && /urlencoded|xml/i.test(headers['content-type'] ?? '')
}

function scheme(): Scheme {
  const inHeader = hmacScheme(
    { header: 'hmacsignature', encoding: 'base64', secretEncoding: 'hex' },
    { name: 'adyen', toleranceMs: 0 },
  )
  return {
    ...inHeader,
    check(post: WebhookPost, key) {
      const items = itemsOf(jsonOf(textOf(post.body)))
      if (items === undefined) return isOtherFormat(post) ? NOT_JSON : inHeader.check(post, key)
      if (items.some((item) => memberOf(item, 'additionalData', 'hmacSignature') === undefined)) return UNSIGNED
      return items.length > 0 && items.every((item) => isSigned(item, key)) ? undefined : NO_MATCH
    },
    sign(post, key, at) {
      const given = jsonOf(post.body)
      const items = itemsOf(given) ?? [given].flat()
      if (items.some((item) => memberOf(item, 'eventCode') === undefined)) return inHeader.sign(post, key, at)
      const notificationItems = items.map((item) => {
        const additionalData = {
          ...(memberOf(item, 'additionalData') as object),
          hmacSignature: signatureOf(item, key),
        }
        return { NotificationRequestItem: { ...(item as object), additionalData } }
      })
      return { ...post, body: JSON.stringify({ live: memberOf(given, 'live') ?? 'false', notificationItems }) }
    },
  }
}

function itemsOf(payload: unknown): unknown[] | undefined {
  const items = memberOf(payload, 'notificationItems')
  return Array.isArray(items) ? items.map((item) => memberOf(item, 'NotificationRequestItem')) : undefined
}

function isSigned(item: unknown, key: Buffer): boolean {
  const given = memberOf(item, 'additionalData', 'hmacSignature')
  // A list has the same text as its only element, so `["true"]` would pass for `"true"`.
  const isPlain = SIGNED.map((path) => memberOf(item, ...path)).every((value) => typeof (value ?? '') !== 'object')
  return typeof given === 'string' && isPlain && isSameText(given, signatureOf(item, key))
}

function signatureOf(item: unknown, key: Buffer): string {
  return hmacOf('sha256', key, [SIGNED.map((path) => memberOf(item, ...path)).join(':')], 'base64')
}
