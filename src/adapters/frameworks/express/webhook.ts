/**
 * Webhook routes on Express.
 *
 * @module
 */

import type { IncomingMessage, ServerResponse } from 'node:http'
import { sendWhole } from '../../../http/node/whole-response.ts'
import type { WebhookHandlers, WebhookOptions } from '../../../http/webhook/options.ts'
import { HOST_FIX, nodeExchange } from '../../../http/webhook/request-adapters.ts'
import { type WebhookEndpoint, WebhookRoute } from '../../../http/webhook/route.ts'
import type { LiveOnce } from '../../../once/once-type.ts'

const PARSER_FIX = `Move the line of this route above app.use(express.json()) and other body parsers. ${HOST_FIX}`

type Handler = (request: IncomingMessage, response: ServerResponse) => void

/**
 * Receives a provider's events. It verifies the signature, runs the handler once for each event id in a database
 * transaction, and answers after the commit. A repeat gets the first 2xx.
 *
 * Put `app.all(path, webhook(...))` above `app.use(express.json())`.
 *
 * @remarks
 * If a cloud function has already parsed the request, the route uses its `req.rawBody`.
 *
 * @throws {TypeError} An option or a handler is missing or wrong.
 * @throws {OnceError} HORIZON_TOO_SHORT if the provider can repeat an event after `retentionMs`.
 */
export function webhook<Tx, Payload, Type extends string>(
  once: LiveOnce<Tx>,
  options: WebhookOptions<Payload>,
  handlers: WebhookHandlers<Tx, Payload, Type>,
): WebhookEndpoint<Handler, Tx> {
  const route = new WebhookRoute(once, options, handlers)
  return route.endpoint<Handler>((request, response) => {
    route
      .answer(nodeExchange(request, request, PARSER_FIX))
      .then((answer) => sendWhole(response, answer))
      .catch(() => response.destroy())
  })
}
