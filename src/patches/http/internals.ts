/**
 * Internals: every private member and undocumented layout of Node.js that guarded routes depend on.
 *
 * Tested on Node.js 26.15. For another version, run test/http/node/node-internals.test.ts first: it has a test for
 * each function here.
 *
 * Public members are replaced too, always on one object and never on a prototype: those of the response in ./response-overlay.ts, of
 * the socket in ./deferred-socket-close.ts, and of the request in ./request-overlay.ts.
 *
 * @module
 */

import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { http } from './http-module.ts'

/**
 * `socket._httpMessage`: the response that is being written on a connection. It has to learn of a closing connection before
 * the framework does. With pipelined requests, only Node.js knows whose turn it is.
 */
export function currentResponseOf(socket: Socket): ServerResponse | undefined {
  return (socket as { readonly _httpMessage?: ServerResponse | null })._httpMessage ?? undefined
}

/**
 * `response._closed` and `response.destroyed`: Node.js sets both if the caller hangs up. `pipeline` and frameworks then
 * stop writing, and there would be no complete response to store.
 */
export function setClosed(response: ServerResponse & { _closed?: boolean }, closed: boolean): void {
  response.destroyed = closed
  response._closed = closed
}

/** `response.socket` can be written. Without a socket a response looks as if it waited for its turn, and so as writable. */
export function setSocket(response: { socket: Socket | null }, socket: Socket | null): void {
  response.socket = socket
}

/**
 * In HTTP/1 `socket` is an own member of a request, and an accessor of `ServerResponse`. In HTTP/2 it is a
 * getter of other classes, for a connection that all streams share.
 */
export function ownsSocket(message: IncomingMessage | ServerResponse): boolean {
  return message instanceof http.ServerResponse || Object.hasOwn(message, 'socket')
}

/**
 * `request._readableState.ended`: the last byte has arrived, even if `end` was not emitted yet. Bytes can be put back only
 * before that event. The public `complete` says the same, but only in HTTP/1.
 */
export function hasArrived(request: IncomingMessage): boolean {
  return (request as { readonly _readableState?: { readonly ended?: boolean } })._readableState?.ended === true
}

/**
 * `request._read` is that of the HTTP/1 server, whose parser calls `request.push` even if nothing reads. Injected requests
 * and those of HTTP/2 have another one, and deliver their body only to a reader.
 */
export function arrivesUnread(request: IncomingMessage): boolean {
  return request._read === http.IncomingMessage.prototype._read
}
