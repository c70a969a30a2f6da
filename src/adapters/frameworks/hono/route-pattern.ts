/**
 * Route pattern: the path with which a route was registered. It names the operation, so it must be equal in Hono 4 and 5.
 *
 * Hono 4 has `req.routePath`. Hono 5 moved it to `hono/route`, which an adapter cannot import: the application may have
 * another copy of Hono, or none that this package can resolve. That module reads the router's result from the only
 * getter of the request that has a symbol as its name, and so does this one.
 *
 * @module
 */

/** The part of Hono's request that names its route. */
export interface RoutedRequest {
  /** Only in Hono 4. */
  readonly routePath?: string
  readonly routeIndex?: number
}

/** One entry for each handler that matches the request. */
type MatchResult = readonly [readonly (readonly [readonly [handler: unknown, route?: { readonly path?: unknown }]])[]]

/**
 * Returns undefined for a wildcard, which is the path of the middleware and not of the matched route.
 *
 * @throws {TypeError} This release of Hono does not reveal the path.
 */
export function routePatternOf(req: RoutedRequest): string | undefined {
  const path = req.routePath ?? matchedPath(req)
  return path.includes('*') ? undefined : path
}

function matchedPath(req: RoutedRequest): string {
  for (let from = Object.getPrototypeOf(req) as object | null; from !== null; from = Object.getPrototypeOf(from)) {
    for (const name of Object.getOwnPropertySymbols(from)) {
      const result = Reflect.get(req, name) as Partial<MatchResult> | undefined
      const path = result?.[0]?.[req.routeIndex ?? 0]?.[0]?.[1]?.path
      if (typeof path === 'string') return path
    }
  }
  // Another name for the operation would run a retried request again.
  throw new TypeError('idempotency cannot read the path of the route from this release of Hono. Use Hono 4 or 5')
}
