/**
 * Late authentication: a check that runs after the guard, which a replay would skip. It shows only in the caller that it leaves on the
 * request. The response is then not stored, so a false alarm costs a replay and never a request.
 *
 * If the scope names that caller, `scope` has probably checked the credentials too. But it may only have read a header, so the response
 * is replayed only to the same credentials.
 *
 * @module
 */

import { hash } from '../../shared/crypto.ts'
import { isObject } from '../../shared/unknown-values.ts'
import type { Exchange } from '../exchange.ts'
import type { Policy } from '../policy.ts'
import { requestHeader } from '../request/read-header.ts'
import type { FormSender } from './form-cookies.ts'
import { headerOf, headOf, type Produced } from './response.ts'

/** Where middleware leaves the caller, from the surest sign on. A request that has `user` may load its `account` later. */
const SIGNS = [
  'user',
  'currentUser',
  'userId',
  'auth',
  'jwtPayload',
  'claims',
  'principal',
  'customer',
  'customerId',
  'session',
]

const IDS = ['id', '_id', 'sub', 'uid', 'userId']

/** A caller that has become known since the guard. */
export type LateCaller = 'in-scope' | 'other'

interface Holder {
  /** Of Hono. */
  readonly var?: unknown
  /** Of Koa. */
  readonly state?: unknown
  /** Of Express. Reading it on Hono would make a response. */
  readonly res?: { readonly locals?: unknown }
}

/** The place of the surest sign that the framework's request has; the length of `SIGNS` if it has none. */
export function signOf(request: unknown): number {
  const holder = Object(request) as Holder
  const values = valuesOf(holder)
  const at = SIGNS.findIndex((name) => has(holder, name) || has(values, name))
  return at === -1 ? SIGNS.length : at
}

function valuesOf(holder: Holder): object {
  return Object(holder.var ?? holder.state ?? holder.res?.locals ?? holder) as object
}

/** Calls no getter, which may throw or load a session. Fastify declares a member with null. */
function has(holder: object, name: string): boolean {
  const member = Reflect.getOwnPropertyDescriptor(holder, name)
  return member !== undefined && Boolean(member.get ?? member.value)
}

/**
 * Undefined unless the caller has become known since the guard, so that only this caller may get the response.
 *
 * @param before - `signOf` the request before its handler.
 * @param scope - Of the operation.
 */
export function lateCallerOf<Req>(
  policy: Policy<Req>,
  exchange: Exchange<unknown, Req>,
  before: number,
  produced: Produced,
  scope: string,
): LateCaller | undefined {
  if (before === 0 || policy.authorizeReplay !== undefined) return undefined
  const after = Math.min(signOf(exchange.request), exchange.copy === undefined ? before : signOf(exchange.copy))
  if (after >= before) return undefined
  const hasCookie = requestHeader(exchange.headers, 'cookie') !== undefined
  if (SIGNS[after] === 'session' && !hasCookie) return undefined
  // A route for anonymous callers may sign one in by the body, which a repeat has to send too.
  const isSignIn = !hasCookie || headerOf(headOf(produced).headers, 'set-cookie') !== undefined
  if (typeof policy.scope === 'object' && isSignIn && requestHeader(exchange.headers, 'authorization') === undefined)
    return undefined
  policy.lateRoutes.add(policy.warnings.routeOf(exchange))
  const isNamed = (request: unknown) =>
    idsOf(request, SIGNS[after] as string).some((id) => wordsOf(scope).includes(wordsOf(id)))
  const hasCredentials = hasCookie || requestHeader(exchange.headers, 'authorization') !== undefined
  if (typeof policy.scope === 'function' && hasCredentials && [exchange.request, exchange.copy].some(isNamed))
    return 'in-scope'
  policy.warnings.authenticatesLate(
    exchange,
    `sets ${SIGNS[after]} after the guard. A replay would skip that, so retries get 409`,
  )
  return 'other'
}

function idsOf(request: unknown, sign: string): string[] {
  const holder = Object(request) as Holder
  const callers = [holder, valuesOf(holder)].map(
    (place): unknown => Reflect.getOwnPropertyDescriptor(place, sign)?.value,
  )
  return callers
    .flatMap((caller) => (isObject(caller) ? IDS.map((name) => caller[name]) : [caller]))
    .flatMap((id) => (id === undefined || id === null || id === '' ? [] : [String(id as string)]))
}

/** With it, the id 7 is found in `user:7`, but not in `user:17`. */
function wordsOf(text: string): string {
  return `:${text}:`.replaceAll(/[^\p{L}\p{N}]+/gu, ':')
}

/** The key is not stored, so a reader of the database cannot test guesses of a password against this digest. */
export function credentialsOf(id: string, sender: FormSender | undefined): string | undefined {
  if (sender === undefined) return undefined
  const credentials = ['authorization', 'cookie'].map((name) => requestHeader(sender.headers, name))
  return hash('sha256', JSON.stringify([id, sender.key, ...credentials]), 'hex')
}
