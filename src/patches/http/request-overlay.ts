/**
 * Request overlay: the public members of an `IncomingMessage` that are replaced while it is guarded.
 *
 * A body that has arrived must stay readable if the caller hangs up. Otherwise a parser finds no body, the handler refuses
 * an empty request, and that refusal is stored.
 *
 * @module
 */

import { AsyncResource } from 'node:async_hooks'
import type { IncomingMessage } from 'node:http'
import { RELEASE } from '../../shared/process-wide.ts'
import { http } from './http-module.ts'
import { arrivesUnread, hasArrived, ownsSocket } from './internals.ts'

/**
 * Node emits the rest of a body in the async context of the socket. A handler that continues from such an event would
 * write outside its transaction.
 */
export function bindEvents(request: IncomingMessage): void {
  const resource = new AsyncResource('effectively-once')
  const emit: (name: string) => boolean = Reflect.get(request, 'emit')
  request.emit = (...event: unknown[]) => resource.runInAsyncScope(emit, request, ...event)
}

/** Whether `copyArrivingBody` can be used: none of the body has arrived, nothing reads it, and the stream has room for it. */
export function canCopyArrivingBody(request: IncomingMessage, length: number): boolean {
  if (!(length > 0 && length < request.readableHighWaterMark) || !arrivesUnread(request)) return false
  if (request.destroyed || request.complete || hasArrived(request) || Object.hasOwn(request, 'push')) return false
  return request.readableLength === 0 && request.readableFlowing === null && !request.readableDidRead
}

/**
 * Copies the body on its way into the stream, which stays unread. Resolves with undefined if the body does not have this
 * length, because middleware has changed the header. Stays pending if the caller hangs up before the end.
 */
export function copyArrivingBody(request: IncomingMessage, length: number): Promise<Buffer | undefined> {
  return new Promise((resolve) => {
    const bytes = Buffer.allocUnsafe(length)
    let size = 0
    request.push = (chunk: unknown, encoding) => {
      if (chunk instanceof Uint8Array && size + chunk.byteLength <= length) {
        bytes.set(chunk, size)
        size += chunk.byteLength
      } else {
        resolve(chunk === null && size === length ? bytes : undefined)
      }
      return http.IncomingMessage.prototype.push.call(request, chunk, encoding)
    }
  })
}

/** Node.js destroys the request of a caller that hangs up. */
export function keepUntilRead(request: IncomingMessage): void {
  request.destroy = destroyWhenRead
}

/** Parsers skip a request whose socket is not readable. The accessor makes every later use of the request slower. */
export function showSocketAsReadable(request: IncomingMessage): void {
  // A request of HTTP/2 stays readable by itself.
  if (!ownsSocket(request) || SOCKET in request) return
  // The socket of serverless-express has no events, and Express 4 listens to it while a body is unread.
  if (request.socket && !('on' in (request.socket as object)))
    Object.assign(request.socket, { on() {}, removeListener() {} })
  Object.defineProperty(request, SOCKET, { value: request.socket, writable: true })
  Object.defineProperty(request, 'socket', SHOWN_SOCKET)
}

/**
 * A handler that leaves its loop over the body with an error destroys the request as well. Node would close the connection
 * on which the error has yet to be answered.
 */
function destroyWhenRead(this: IncomingMessage, error?: Error): IncomingMessage {
  return this.readableEnded ? http.IncomingMessage.prototype.destroy.call(this, error) : this
}

/** The member of a request that holds its real socket. */
const SOCKET = Symbol.for(`${RELEASE} socket`)

interface Shown extends IncomingMessage {
  [SOCKET]: IncomingMessage['socket']
}

const SHOWN_SOCKET: PropertyDescriptor = {
  configurable: true,
  enumerable: true,
  get(this: Shown): IncomingMessage['socket'] {
    const socket = this[SOCKET]
    if (this.readableEnded || socket.readable) return socket
    return Object.create(socket, { readable: { value: true } }) as IncomingMessage['socket']
  },
  set(this: Shown, socket: IncomingMessage['socket']): void {
    this[SOCKET] = socket
  },
}
