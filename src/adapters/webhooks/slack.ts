/**
 * Slack: events as JSON, commands and interactions as forms. `X-Slack-Retry-Num` is ignored, because the first delivery may
 * have failed.
 *
 * @see https://docs.slack.dev/apis/events-api
 * @module
 */

import { NO_BODY, type WholeResponse } from '../../http/response/response.ts'
import { wholeReply } from '../../http/webhook/handler-reply.ts'
import type { WebhookPost, WebhookProvider } from '../../http/webhook/provider.ts'
import { hash } from '../../shared/crypto.ts'
import { HOUR_MS } from '../../shared/time-units.ts'
import { memberOf } from '../../shared/unknown-values.ts'
import { type Delivery, defineProvider, type TimedOptions, toleranceOf, type Unchecked } from './define.ts'
import { hmacScheme } from './hmac.ts'
import { formOf, payloadOrField, textOf } from './payload.ts'

const TIMESTAMP = 'x-slack-request-timestamp'

/**
 * Events, commands and interactions of Slack. The type is that of the inner event (`app_mention`), the command (`/deploy`)
 * or that of the interaction (`block_actions`). The route answers `url_verification` itself.
 *
 * @remarks
 * An event is identified by `event_id`, and a command or interaction by `trigger_id`. Slack never sends commands and interactions
 * again. Their user sees a failure and may repeat the command, so a failed one is parked. The route also answers `ssl_check`.
 *
 * @throws {TypeError} An option is missing, unknown or wrong.
 */
export function slack<Payload = Unchecked>(options: TimedOptions<Payload>): WebhookProvider<Payload> {
  const provider = defineProvider<Payload>(
    {
      name: 'slack',
      options: ['toleranceMs'],
      // The setting "Delayed Events" adds 24 hourly retries to the three quick ones.
      repeatsForMs: 25 * HOUR_MS,
      retriesOf: (post) => (isForm(post) ? undefined : { deliveries: 4, forMs: 6 * 60_000 }),
      scheme: hmacScheme(
        {
          header: 'x-slack-signature',
          prefix: 'v0=',
          timestamp: { header: TIMESTAMP },
          signed: 'v0:{timestamp}:{body}',
        },
        { name: 'slack', toleranceMs: toleranceOf('slack', options) },
      ),
      parse(post) {
        const payload = payloadOrField(post)
        return typeof payload === 'string' && isForm(post) && !payload.startsWith('payload=')
          ? formOf(payload)
          : payload
      },
      handshake,
      idSource: 'the member event_id of the body',
      id: idOf,
      type: ({ payload }) =>
        memberOf(payload, 'event', 'type') ?? memberOf(payload, 'command') ?? memberOf(payload, 'type'),
      time: ({ payload }) => memberOf(payload, 'event_time'),
      account: ({ payload }) => memberOf(payload, 'team_id') ?? memberOf(payload, 'team', 'id'),
      // The user sees an error unless a command or an interaction gets 200.
      acknowledge: (status, post) => ({ status: isForm(post) ? 200 : status, headers: [], body: NO_BODY }),
    },
    options,
  )
  return {
    ...provider,
    isFromPerson: isForm,
    read: async (post, compressed) =>
      isCertificateCheck(post)
        ? { kind: 'handshake', response: wholeReply({ status: 200 }) }
        : await provider.read(post, compressed),
  }
}

/** Slack does not sign this post, which tests the address of a command. */
function isCertificateCheck({ body }: WebhookPost): boolean {
  return body.byteLength < 200 && /^(?:token=\w*&)?ssl_check=1(?:&|$)/.test(textOf(body))
}

function handshake({ payload }: Delivery<unknown>): WholeResponse | undefined {
  if (memberOf(payload, 'type') !== 'url_verification') return undefined
  return wholeReply({ status: 200, body: { challenge: memberOf(payload, 'challenge') } })
}

function idOf(delivery: Delivery<unknown>): unknown {
  const { payload, headers, body } = delivery
  if (memberOf(payload, 'type') === 'app_rate_limited')
    return ['app_rate_limited', memberOf(payload, 'minute_rate_limited')]
  if (!isForm(delivery)) return memberOf(payload, 'event_id')
  // Slack does not retry forms, and some have no trigger, so only a copy of the same post is a repeat.
  return memberOf(payload, 'trigger_id') ?? [headers[TIMESTAMP], hash('sha256', body, 'hex')]
}

function isForm({ body }: WebhookPost): boolean {
  return /^\w+=/.test(textOf(body.subarray(0, 64)))
}
