/**
 * Webhook routes on Koa.
 *
 * @module
 */

import type { IncomingMessage } from 'node:http'
import type { Http2ServerRequest } from 'node:http2'
import { groupedHeaders } from '../../../http/response/response.ts'
import type { WebhookHandlers, WebhookOptions } from '../../../http/webhook/options.ts'
import { HOST_FIX, nodeExchange } from '../../../http/webhook/request-adapters.ts'
import { type WebhookEndpoint, WebhookRoute } from '../../../http/webhook/route.ts'
import type { LiveOnce } from '../../../once/once-type.ts'

const PARSER_FIX = `Move app.use of the router with this route above app.use(bodyParser()). ${HOST_FIX}`

type Handler = (context: {
  readonly req: IncomingMessage | Http2ServerRequest
  readonly request: object
  status: number
  body: unknown
  set(name: string, value: string | string[]): void
}) => Promise<void>

/**
 * Receives a provider's events. It verifies the signature, runs the handler once for each event id in a database
 * transaction, and answers after the commit. A repeat gets the first 2xx.
 *
 * Put the router with `router.all(path, webhook(...))` above the body parser.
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
  return route.endpoint<Handler>(async (context) => {
    const exchange = nodeExchange(context.req as IncomingMessage, context.request, PARSER_FIX)
    const { status, headers, body } = await route.answer(exchange)
    context.body = body.byteLength === 0 ? '' : Buffer.from(body)
    context.status = status
    for (const [name, value] of groupedHeaders(headers)) context.set(name, value)
  })
}
