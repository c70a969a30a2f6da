/**
 * Route name: how messages, events and counts name a route. It has no values of the request.
 *
 * @module
 */

export interface Matched {
  readonly method: string
  readonly template: string | undefined
  readonly pattern?: string | undefined
  /** Replaces the `operation` of a webhook, which has its scope. */
  readonly name?: string
}

export function routeOf(
  { operation }: { readonly operation: string | undefined },
  { method, template, pattern, name }: Matched,
): string {
  return name ?? operation ?? `${method} ${pattern ?? template ?? 'route'}`
}
