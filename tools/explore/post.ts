/**
 * Post: sends one request to the routes of an application, whatever its framework.
 *
 * @module
 */

import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { hash } from '../../src/shared/crypto.ts'
import { describe } from '../../src/shared/options.ts'
import type { Visit } from './options.ts'

interface Routes {
  /** Hono, and any other handler of the Fetch API. */
  fetch?(request: Request): Response | Promise<Response>
  /** NestJS. */
  init?(): unknown
  getHttpAdapter?(): { getInstance(): object }
  /** Fastify. */
  ready?(): unknown
  routing?: RequestListener
  /** Koa. */
  callback?(): RequestListener
  /** A server of `node:http`. */
  listeners?(event: 'request'): RequestListener[]
}

/**
 * @param sender - Its repeats have the same `Idempotency-Key`.
 * @param eventIds - Gets the `webhook-id` of each request.
 */
export function postFor(sender: string, eventIds: Set<string | null>, onRequest: () => void): Visit['post'] {
  return async (routes, path, body = {}, headers = {}) => {
    onRequest()
    const { method, headers: own, body: text } = isSigned(body) ? body : asJson(body, `${sender} ${path}`)
    const init = { method, headers: new Headers(own), body: text }
    for (const [name, value] of Object.entries(headers)) init.headers.set(name, value)
    eventIds.add(init.headers.get('webhook-id'))
    const response = (routes as Routes | undefined)?.fetch?.(new Request(`http://127.0.0.1${path}`, init))
    if (response !== undefined) return await response
    // The run closes it.
    const server = createServer(await listenerOf(routes))
    await once(server.listen(0, '127.0.0.1'), 'listening')
    return await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`, init)
  }
}

function isSigned(body: unknown): body is ReturnType<typeof asJson> {
  const { method, headers, body: text } = Object(body) as Record<string, unknown>
  return method === 'POST' && typeof headers === 'object' && typeof text === 'string'
}

function asJson(value: unknown, name: string) {
  const body = JSON.stringify(value)
  const headers = { 'content-type': 'application/json', 'idempotency-key': hash('sha256', name + body, 'hex') }
  return { method: 'POST', headers, body }
}

async function listenerOf(given: object): Promise<RequestListener> {
  if (typeof given === 'function') return given as RequestListener
  const routes = Object(given) as Routes
  if (routes.getHttpAdapter !== undefined) {
    await routes.init?.()
    return await listenerOf(routes.getHttpAdapter().getInstance())
  }
  await routes.ready?.()
  const listener = routes.routing ?? routes.callback?.() ?? routes.listeners?.('request')[0]
  if (listener !== undefined) return listener
  const kinds = 'an application of Express, Fastify, Hono, Koa or NestJS, a server of node:http, or { fetch }'
  throw new TypeError(`post takes ${kinds}, got ${describe(given)}`)
}
