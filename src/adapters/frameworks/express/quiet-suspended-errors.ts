/**
 * Keeps Express from logging one stack trace per request while a provider fails. The effect reports that failure
 * itself, summed up. The error handlers of the application come first and still get the error.
 *
 * @module
 */

import type { IncomingMessage, ServerResponse } from 'node:http'
import { Suspended } from '../../../domain/effect/suspended.ts'
import { lentContext } from '../../../http/handler/attach-context.ts'
import { layersOf, type Mounted } from './route-pattern.ts'

type Request = IncomingMessage & { readonly app?: Mounted }
type Application = Mounted & { use?(handler: typeof endSuspended): unknown }

const servers = new WeakSet<object>()

/** Only the application that the server calls gets the handler, because an inner one passes its errors on. */
export function catchSuspendedLast({ socket }: IncomingMessage): void {
  const server = socket?.server
  if (server?.listeners === undefined || servers.has(server)) return
  servers.add(server)
  for (const app of server.listeners('request') as Application[]) {
    if (layersOf(app).length > 0 && !isLastIn(app)) app.use?.(endSuspended)
  }
}

function endSuspended(
  error: unknown,
  request: Request,
  response: ServerResponse,
  next: (error: unknown) => void,
): void {
  const isUnanswered = !response.headersSent && response.statusCode <= 500
  if (error instanceof Suspended && isUnanswered && lentContext(request) !== undefined && isLastIn(request.app)) {
    // The guard replaces this response with its problem.
    response.statusCode = 500
    response.end()
  } else next(error)
}

function isLastIn(app: Mounted | undefined): boolean {
  return layersOf(app).at(-1)?.handle === endSuspended
}
