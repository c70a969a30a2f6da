/**
 * Deferred socket close: intercepts the closing of a connection while a response on it is held. The methods are replaced once for each
 * socket, or for each stream in HTTP/2, and are never restored.
 *
 * If the caller hangs up, Node.js closes the socket first and notifies the response later. In between, a framework that
 * looks at the socket may end the response without a body, and that would be stored. So the holder is notified at once.
 *
 * Express destroys the socket if a handler fails after it has answered. An unguarded response was sent by then. A held one
 * was not, so the socket is destroyed after it.
 *
 * @module
 */

import type { ServerResponse } from 'node:http'
import type { Http2ServerResponse } from 'node:http2'
import type { Socket } from 'node:net'
import { RELEASE } from '../../shared/process-wide.ts'
import { currentResponseOf, ownsSocket } from './internals.ts'
import { holderOf } from './response-overlay.ts'

/** `later`: `destroy` is deferred. `wanted`: it was called meanwhile. Undefined: it works as usual. */
const CUT = Symbol.for(`${RELEASE} cut`)
type Connection = Socket & { [CUT]?: 'later' | 'wanted' | undefined }

/** Notifies the holder of a response on this connection as soon as the connection closes. */
export function watchConnection(response: ServerResponse): void {
  const connection = connectionOf(response)
  if (connection === undefined) watchStream(response)
  else if (!(CUT in connection)) watchSocket(connection)
}

/** In HTTP/2 a handler closes the stream of its response instead of the socket. */
function watchStream(response: ServerResponse): void {
  const { stream } = response as unknown as Partial<Http2ServerResponse>
  // Hosts that call a handler without a server have neither.
  if (stream === undefined) return
  const destroy = stream.destroy.bind(stream)
  const close = stream.close.bind(stream)
  stream.destroy = (error) => {
    notifyHolder(response, error)
    return destroy(error)
  }
  stream.close = (code, callback) => {
    notifyHolder(response)
    close(code, callback)
  }
}

/** Called when the response is complete. A `destroy` with an error, as Node.js calls it, is not deferred. */
export function deferSocketDestroy(response: ServerResponse): void {
  const connection = connectionOf(response)
  if (connection !== undefined) connection[CUT] = 'later'
}

/** The answer is about to be sent. */
export function resumeSocketDestroy(response: ServerResponse): void {
  const connection = connectionOf(response)
  if (connection?.[CUT] === undefined) return
  if (connection[CUT] === 'wanted') response.once('finish', () => connection.destroy())
  connection[CUT] = undefined
}

function watchSocket(connection: Connection): void {
  const destroy = connection.destroy.bind(connection)
  const end = connection.end.bind(connection) as (...args: unknown[]) => Socket
  connection[CUT] = undefined
  connection.destroy = (error) => {
    if (connection[CUT] === undefined || error !== undefined || connection.writableEnded) {
      destroy(error)
      notifyHolder(currentResponseOf(connection), error)
      return connection
    }
    connection[CUT] = 'wanted'
    return connection
  }
  connection.end = (...args: unknown[]) => {
    end(...args)
    notifyHolder(currentResponseOf(connection))
    return connection
  }
}

function notifyHolder(response: ServerResponse | undefined, error?: Error): void {
  const holder = response ? holderOf(response) : undefined
  if (holder?.isHolding === true) holder.connectionCloses(error)
}

/** HTTP/2 multiplexes responses over one connection, so no response owns it. */
function connectionOf(response: ServerResponse): Connection | undefined {
  const socket = ownsSocket(response) ? response.req?.socket : undefined
  return typeof socket?.destroy === 'function' && typeof socket.end === 'function' ? socket : undefined
}
