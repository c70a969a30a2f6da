/**
 * Custom error format: a problem (./problem.ts) in the application's own error format.
 *
 * @module
 */

import { inOwnWords } from '../../shared/error-name.ts'
import { describe } from '../../shared/options.ts'
import { isError } from '../../shared/unknown-values.ts'
import type { Instead } from '../exchange.ts'
import type { RouteRefusal } from '../options.ts'
import type { Policy } from '../policy.ts'
import type { RoutedRequest } from '../reports/warnings.ts'
import { jsonResponse, type ProblemResponse } from './problem.ts'
import type { HeaderList } from './response.ts'

/** Carries the code of a refusal whose body the client cannot read. Without it a client takes any 422 for the handler's. */
export const REFUSAL = 'idempotency-refusal'

const raised = new WeakSet<Error>()

/** The answer for a problem, as the route's `formatRefusal` wants it. */
export function formattedRefusal<Req>(
  policy: Policy<Req>,
  routed: RoutedRequest<Req>,
  problem: ProblemResponse,
): Instead {
  if (policy.formatRefusal === undefined) return { kind: 'instead', isRefusal: true, response: problem }
  const own = problem.headers.filter(([name]) => name !== 'content-type' && name !== 'cache-control')
  const headers: HeaderList = [...own, [REFUSAL, problem.facts.code]]
  const refusal = errorOf(problem, headers)
  try {
    const formatted = policy.formatRefusal(refusal, routed.request)
    if (isError(formatted)) {
      addHeaders(formatted, refusal.headers)
      return { kind: 'instead', isRefusal: true, response: problem, raised: { error: formatted, headers } }
    }
    if (typeof formatted !== 'object' || formatted === null) {
      throw inOwnWords(new TypeError(`formatRefusal must return an object or an error, got ${describe(formatted)}`))
    }
    if ('arrayBuffer' in formatted) {
      throw inOwnWords(new TypeError('formatRefusal must return the JSON body itself or an error, got a Response'))
    }
    return { kind: 'instead', isRefusal: true, response: jsonResponse(problem.status, formatted, headers) }
  } catch (error) {
    if (problem.status >= 500) policy.warnings.alsoFailed('formatRefusal', error, routed)
    else policy.warnings.failed(error, routed)
    return { kind: 'instead', isRefusal: true, response: problem }
  }
}

/** Koa removes all headers before it answers an error, except those on the error. */
function addHeaders(error: Error & { readonly headers?: object }, headers: RouteRefusal['headers']): void {
  // An error that requests share would carry the code of one refusal to the caller of another.
  if (raised.has(error)) throw inOwnWords(new TypeError('formatRefusal must return a new error each time'))
  raised.add(error)
  Reflect.defineProperty(error, 'headers', { value: { ...error.headers, ...headers }, writable: true })
}

/** With the members that the default error handlers of Express, Fastify, Koa and NestJS read. */
function errorOf({ status, facts }: ProblemResponse, headers: HeaderList): RouteRefusal {
  const { code, title, detail, retryable, differences } = facts
  return Object.assign(/* quotes data */ new Error(`${title}. ${detail}`), {
    name: 'RouteRefusal',
    code,
    status,
    statusCode: status,
    retryable,
    ...(differences && { differences }),
    expose: true,
    headers: Object.fromEntries(headers),
  })
}
