/**
 * Middleware order: finds a guard that comes after its handler. Express never calls such a guard, so the check starts from the responses
 * that Node.js publishes, once for each route.
 *
 * @module
 */

import type { ServerResponse } from 'node:http'
import { lentContext } from '../../../http/handler/attach-context.ts'
import type { Policy } from '../../../http/policy.ts'
import { subscribeToResponses } from '../../../patches/finished-responses.ts'
import {
  type Layer,
  layersOf,
  type MatchedRequest,
  type Mounted,
  matchOf,
  patternWithoutMount,
  routePatternOf,
} from './route-pattern.ts'

interface Finished {
  readonly request: MatchedRequest & { readonly method: string; readonly path: string }
  readonly response: ServerResponse
}

/** By the middleware of each guard. */
const policies = new WeakMap<object, Policy<never>>()
const checkedRoutes = new WeakSet<object>()
let isSubscribed = false

export function watchOrder(middleware: object, policy: Policy<never>): void {
  policies.set(middleware, policy)
  if (isSubscribed) return
  isSubscribed = true
  subscribeToResponses((finished) => check(finished as Finished))
}

function check({ request, response }: Finished): void {
  const { route, method, baseUrl = '' } = request
  if (route === undefined || method === 'GET' || response.statusCode >= 300 || checkedRoutes.has(route)) return
  checkedRoutes.add(route)
  // A guard at the end of a route may protect a handler that `app.use` has added.
  if (lentContext(request) !== undefined) return
  // Error handlers have four parameters.
  const own = layersOf(route as Mounted).filter(
    (layer) => (layer.method?.toUpperCase() ?? method) === method && layer.handle?.length !== 4,
  )
  const late = own.some(policyOf)
    ? own.slice(1).slice(-1)
    : afterAllRoutes(request.app as Mounted).filter((layer) => matchOf(layer, baseUrl + request.path))
  const policy = late.map(policyOf).find((one) => one?.methods.has(method) || one?.methodsWithKey.includes(method))
  if (policy === undefined || policy.observe || response.hasHeader(policy.replayHeader)) return
  policy.warnings.comesAfterHandler({
    method,
    template: routePatternOf(request),
    pattern: patternWithoutMount(request),
  })
}

/** A guard between routes may be meant for the later ones only. */
function afterAllRoutes(app: Mounted): readonly Layer[] {
  const layers = layersOf(app)
  const hasRoutes = ({ route, name, handle }: Layer) =>
    route !== undefined || name === 'mounted_app' || layersOf(handle).length > 0
  return layers.slice(layers.findLastIndex(hasRoutes) + 1 || layers.length)
}

function policyOf({ handle }: Layer): Policy<never> | undefined {
  return handle && policies.get(handle)
}
