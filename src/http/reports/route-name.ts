/**
 * Route name: how messages, events and counts name a route. It has no values of the request.
 *
 * @module
 */

export interface Matched {
  readonly method: string
  readonly template: string | undefined
  readonly pattern?: string | undefined
}

export function routeOf(
  { operation }: { readonly operation: string | undefined },
  { method, template, pattern }: Matched,
): string {
  return operation ?? `${method} ${pattern ?? template ?? 'route'}`
}
