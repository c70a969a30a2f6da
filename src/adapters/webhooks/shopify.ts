/**
 * Shopify. All posts that one action of a merchant causes share an event id, so the topic and the resource are parts of our id.
 * The webhook id differs between subscriptions, and only stands in if a post has no event id.
 *
 * Shopify's Events have the same signature under headers without `X-`. Their webhook id names a delivery and its retries.
 *
 * @see https://shopify.dev/docs/apps/build/webhooks/verify-deliveries
 * @module
 */

import type { WebhookProvider, WebhookRequest } from '../../http/webhook/provider.ts'
import { hash } from '../../shared/crypto.ts'
import { HOUR_MS } from '../../shared/time-units.ts'
import { memberOf } from '../../shared/unknown-values.ts'
import { type Delivery, defineProvider, type ProviderOptions, type Unchecked } from './define.ts'
import { hmacScheme } from './hmac.ts'
import { isWholeXml } from './malformed-body-checks.ts'

/** The element `id` of the root: its first child, or a child by its indentation. */
const XML_ID = /(?:^(?:<\?[^>]*>)?\s*<[\w-]+>|\n {2})<id(?: [^<>]*)?>([\w-]+)</

/**
 * Events of Shopify. The type is the topic, such as `orders/create` or `Product`, and the account is the shop's domain.
 *
 * @remarks
 * An event is identified by its topic, `X-Shopify-Event-Id` and the resource's id. So two posts of one topic about one resource are
 * one event if one action caused them. If you need both, and have one subscription for each topic, pass `id: ({ headers }) =>
 * headers['x-shopify-webhook-id']`. The signature covers no header. XML arrives as text.
 *
 * Posts of Shopify's product "Events" are identified by `Shopify-Webhook-Id`. Name their handlers like `Product` or `Product.update`.
 *
 * @throws {TypeError} An option is missing, unknown or wrong.
 */
export function shopify<Payload = Unchecked>(options: ProviderOptions<Payload>): WebhookProvider<Payload> {
  const schemeOf = (header: string) => hmacScheme({ header, encoding: 'base64' }, { name: 'shopify', toleranceMs: 0 })
  const [webhooks, events] = [schemeOf('x-shopify-hmac-sha256'), schemeOf('shopify-hmac-sha256')]
  return defineProvider(
    {
      name: 'shopify',
      repeatsForMs: 4 * HOUR_MS,
      retriesOf: () => ({ deliveries: 8, forMs: 4 * HOUR_MS }),
      scheme: { ...webhooks, check: (post, key) => (isOfEvents(post) ? events : webhooks).check(post, key) },
      takesOther: isWholeXml,
      idSource: 'the headers X-Shopify-Topic and X-Shopify-Event-Id',
      id: (delivery) => (isOfEvents(delivery) ? deliveryIdOf(delivery) : idOf(delivery)),
      formerId: (delivery) => (isOfEvents(delivery) ? undefined : formerIdOf(delivery)),
      type: (delivery) => headerOf(delivery, 'topic'),
      action: ({ headers }) => headers['shopify-action'],
      time: (delivery) => headerOf(delivery, 'triggered-at'),
      account: (delivery) => headerOf(delivery, 'shop-domain'),
      testHeaders: (id, type = 'orders/create') => ({ 'x-shopify-event-id': id, 'x-shopify-topic': type }),
    },
    options,
  )
}

/** A post with both signatures keeps the id that 0.2.0 gave it. */
function isOfEvents({ headers }: WebhookRequest): boolean {
  return headers['x-shopify-hmac-sha256'] === undefined && headers['shopify-hmac-sha256'] !== undefined
}

function headerOf(request: WebhookRequest, name: string): string | undefined {
  return request.headers[`${isOfEvents(request) ? '' : 'x-'}shopify-${name}`]
}

function deliveryIdOf({ headers, body }: Delivery<unknown>): unknown[] {
  const [topic, id] = [headers['shopify-topic'], headers['shopify-webhook-id']]
  return id === undefined ? [topic, headers['shopify-event-id'], hash('sha256', body, 'hex')] : [topic, id]
}

/** Adds the resource if topic and event id are all that `formerIdOf` has found, as with `include_fields` or XML. */
function idOf(delivery: Delivery<unknown>): unknown[] {
  const { headers, payload, body } = delivery
  const id = formerIdOf(delivery)
  if (id.length > 2 || headers['x-shopify-event-id'] === undefined) return id
  const resource = typeof payload === 'string' ? XML_ID.exec(payload)?.[1] : memberOf(payload, 'id')
  return [...id, isId(resource) ? resource : hash('sha256', body, 'hex')]
}

function formerIdOf({ headers, payload }: Delivery<unknown>): unknown[] {
  const topic = headers['x-shopify-topic']
  const id = [topic, headers['x-shopify-event-id'] ?? headers['x-shopify-webhook-id']]
  const resource = memberOf(payload, 'admin_graphql_api_id')
  if (typeof resource === 'string' && resource !== '') return [...id, resource.replace('gid://shopify/', '')]
  return topic?.endsWith('/create') === true ? id : [...id, ...idsOf(payload)]
}

/** Deletions have only `id`. Other topics have members such as `location_id`, perhaps inside an object. */
function idsOf(value: unknown): unknown[] {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return []
  const id = memberOf(value, 'id')
  if (isId(id)) return [id]
  return Object.entries(value).flatMap(([name, member]) =>
    /(?:_id|Id)$/.test(name) && isId(member) ? [member] : idsOf(member),
  )
}

function isId(value: unknown): boolean {
  return typeof value === 'string' ? value.trim() !== '' : typeof value === 'number' || typeof value === 'bigint'
}
