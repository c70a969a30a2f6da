/**
 * GitHub. It signs the body only, never retries by itself, and keeps the delivery's id for a redelivery.
 *
 * @see https://docs.github.com/en/webhooks/using-webhooks/validating-webhook-deliveries
 * @module
 */

import type { WebhookProvider } from '../../http/webhook/provider.ts'
import { DAY_MS } from '../../shared/time-units.ts'
import { memberOf } from '../../shared/unknown-values.ts'
import { defineProvider, type ProviderOptions, type Unchecked } from './define.ts'
import { hmacScheme } from './hmac.ts'
import { payloadOrField } from './payload.ts'

/**
 * Events of GitHub. Handlers by type are named as `push`, `issues`, or with the action as `issues.opened`.
 *
 * @remarks
 * An event is identified by `X-GitHub-Delivery`, which the signature does not cover. GitHub never retries, but you can redeliver an
 * event by hand for 3 days. Its events do not show their age, so `whenExpired` cannot apply. `sign` takes the id and type as options:
 * `sign(payload, { id: 'delivery-1', type: 'issues' })`.
 *
 * @throws {TypeError} An option is missing, unknown or wrong.
 */
export function github<Payload = Unchecked>(options: ProviderOptions<Payload>): WebhookProvider<Payload> {
  return defineProvider(
    {
      name: 'github',
      repeatsForMs: 3 * DAY_MS,
      scheme: hmacScheme({ header: 'x-hub-signature-256', prefix: 'sha256=' }, { name: 'github', toleranceMs: 0 }),
      parse: payloadOrField,
      idSource: 'the header X-GitHub-Delivery',
      id: ({ headers }) => headers['x-github-delivery'],
      type: ({ headers }) => headers['x-github-event'],
      action: ({ payload }) => memberOf(payload, 'action'),
      testHeaders: (id, type = 'ping') => ({ 'x-github-delivery': id, 'x-github-event': type }),
    },
    options,
  )
}
