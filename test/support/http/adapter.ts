/**
 * A framework as the scenario table uses it: a real server that runs neutral handlers and answers in the framework's usual
 * way.
 */

import type { Readable } from 'node:stream'
import type { LiveRouteContext } from '../../../src/http/exchange.ts'
import type { RouteOptions } from '../../../src/http/options.ts'
import type { StatusOptions } from '../../../src/http/status.ts'
import type { LiveOnce } from '../../../src/index.ts'

/** An answer in a form that every framework can send. */
export interface Reply {
  readonly status: number
  readonly headers?: readonly (readonly [string, string])[]
  readonly body?: string | Uint8Array
  /**
   * `whole` (default); `stream`: as a stream of chunks; `broken`: as one that fails in the middle; `twice`: answered a
   * second time with another body, and then the handler fails; `cut`: the handler closes the connection instead.
   */
  readonly as?: 'whole' | 'stream' | 'broken' | 'twice' | 'cut'
  /** With `stream` or `broken`: takes the place of `body`. */
  readonly source?: Readable
}

/** The argument of a handler. */
export interface Call<Tx> {
  readonly once: LiveRouteContext<Tx>
  /** The body as the handler of this framework reads it. */
  readonly body: () => Promise<string>
}

/** Hooks get a framework's request; in scenarios only this much of it. */
export interface ScenarioRequest {
  readonly tenant: string | undefined
}

export type ScenarioOptions = Omit<RouteOptions<ScenarioRequest>, 'scope'>

export interface Route<Tx> {
  readonly method?: 'GET' | 'POST' | 'PUT'
  /** With `:name` for parameters. */
  readonly path: string
  readonly options?: ScenarioOptions
  /** Answers, throws, or never settles. */
  readonly handler: (call: Call<Tx>) => Promise<Reply>
}

export interface Served {
  readonly port: number
  /** Ends the server and every connection to it. */
  close(): Promise<void>
}

export interface Adapter {
  readonly name: string
  /** Abilities that the framework lacks; undefined if it has the ability. */
  lacks?(need: string): string | undefined
  /** Serves routes, and the status resource below `/operations`. The tenant is the header `x-tenant`. */
  serve<Tx>(once: LiveOnce<Tx>, routes: readonly Route<Tx>[], status?: ScenarioStatus): Promise<Served>
}

export type ScenarioStatus = Omit<StatusOptions<ScenarioRequest>, 'scope'>

/** The options of a route for a framework's own request. */
export function optionsFor<Req>(
  { options = {} }: Route<never> | { readonly options?: ScenarioOptions | ScenarioStatus },
  tenantOf: (request: Req) => string | undefined,
): RouteOptions<Req> {
  const seen = (request: Req): ScenarioRequest => ({ tenant: tenantOf(request) })
  const {
    finish,
    fingerprint,
    reconstruct,
    authorizeReplay,
    formatRefusal,
    form,
    onError,
    partition,
    serializeBy,
    ...rest
  } = options as ScenarioOptions
  return {
    ...rest,
    // The header may be missing despite the type, and the request is refused then.
    scope: (request) => tenantOf(request) as string,
    ...(finish && { finish: { ...finish, payload: (request: Req, body) => finish.payload(seen(request), body) } }),
    ...(fingerprint && { fingerprint: (request: Req, body) => fingerprint(seen(request), body) }),
    ...(partition && { partition: (request: Req, body) => partition(seen(request), body) }),
    ...(serializeBy && { serializeBy: (request: Req, body) => serializeBy(seen(request), body) }),
    ...(reconstruct && { reconstruct: (meta, request: Req) => reconstruct(meta, seen(request)) }),
    ...(authorizeReplay && { authorizeReplay: (request: Req, meta) => authorizeReplay(seen(request), meta) }),
    ...(formatRefusal && { formatRefusal: (refusal, request: Req) => formatRefusal(refusal, seen(request)) }),
    form: typeof form === 'object' ? { page: (refusal, request: Req) => form.page?.(refusal, seen(request)) } : form,
    onError: onError === undefined ? () => {} : (error, request: Req) => onError(error, seen(request)),
  }
}

/** Whether the handler of a route may get no context. */
export function isUnguarded({ method, options }: Pick<Route<never>, 'method' | 'options'>): boolean {
  return method === 'GET' || method === 'PUT' || options?.observe === true
}
