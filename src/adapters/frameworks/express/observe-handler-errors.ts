/**
 * Observe handler errors: shows the guard an error of the handler before the application's error handlers make a response of it.
 *
 * Express passes an error only to later layers, so the matched route gets one more error handler, which passes it on.
 *
 * @module
 */

import type { IncomingMessage } from 'node:http'

type Request = IncomingMessage & { readonly route?: unknown }

const receivers = new WeakMap<object, (error: unknown) => void>()
/** The methods of a route that have the handler. Its layers cannot show that: express-async-errors wraps their functions. */
const extensions = new WeakMap<object, Set<string>>()

export function watchUncaught(request: Request, threw: (error: unknown) => void): void {
  receivers.set(request, threw)
  const method = request.method?.toLowerCase() ?? ''
  let route = extended(request.route, method)
  // After `app.use(idempotency(...))` the route is matched later.
  const set = (matched: unknown) => {
    route = extended(matched, method)
  }
  Object.defineProperty(request, 'route', { get: () => route, set, configurable: true, enumerable: true })
}

function extended(matched: unknown, method: string): unknown {
  if (typeof matched !== 'object' || matched === null) return matched
  const add: unknown = Reflect.get(matched, method)
  const methods = extensions.get(matched) ?? new Set()
  if (typeof add !== 'function' || methods.has(method)) return matched
  extensions.set(matched, methods.add(method))
  add.call(matched, noteUncaught)
  return matched
}

function noteUncaught(error: unknown, request: Request, _response: unknown, next: (error: unknown) => void): void {
  receivers.get(request)?.(error)
  next(error)
}
