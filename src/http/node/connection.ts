/**
 * Connection: what closes it while an answer on it is held. Laid over each connection once, in HTTP/2 over the stream of each
 * answer, and not taken off again.
 *
 * Node closes the connection of a caller that has gone, and tells the response a little later. In between a framework
 * that looks at the connection gives its answer up, or ends it without a body, and that would be stored. So who holds
 * the answer is told first.
 *
 * Express cuts the connection when a handler fails after its answer, for which it is too late to say so. On a bare
 * response the answer has left by then; a held one has yet to, so the cut follows it.
 *
 * @module
 */

import type { ServerResponse } from 'node:http'
import type { Http2ServerResponse } from 'node:http2'
import type { Socket } from 'node:net'
import { RELEASE } from '../../shared/process-wide.ts'
import { currentResponseOf, ownsSocket } from './internals.ts'
import { holderOf } from './overlay.ts'

/** What a connection does when it is cut. Undefined: as always. */
const CUT = Symbol.for(`${RELEASE} cut`)
type Connection = Socket & { [CUT]?: 'later' | 'wanted' | undefined }

/** From now on whoever holds a response on this connection is told before it closes. */
export function watchConnection(response: ServerResponse): void {
  const connection = connectionOf(response)
  if (connection === undefined) watchStream(response)
  else if (!(CUT in connection)) watchSocket(connection)
}

/** In HTTP/2 each answer has a stream of its own, and that is what a handler closes. */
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

/** The answer is complete, and waits. A cut that tells an error, as node's own do, is not put off. */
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

/** HTTP/2 shares a connection between answers: there it is none of theirs. */
function connectionOf(response: ServerResponse): Connection | undefined {
  const socket = ownsSocket(response) ? response.req?.socket : undefined
  return typeof socket?.destroy === 'function' && typeof socket.end === 'function' ? socket : undefined
}
