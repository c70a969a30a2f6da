/**
 * Hide client disconnect: hides from a handler that its caller has gone, as long as its answer is held. Frameworks stop answering a
 * closed response, and then there would be nothing to store.
 *
 * @module
 */

import type { ServerResponse } from 'node:http'
import { ownsSocket, setClosed, setSocket } from './internals.ts'

export class ClientDisconnect {
  readonly #response: ServerResponse
  /** Node.js has emitted `close`. */
  #isClosed = false
  #socket: ServerResponse['socket'] = null
  /** The server has closed an idle connection: a held answer looks idle. */
  timedOut = false

  constructor(response: ServerResponse) {
    this.#response = response
  }

  /** The handler or its framework has closed the connection, not the caller or a time-out. */
  get isOurs(): boolean {
    const socket = ownsSocket(this.#response) ? (this.#response.socket ?? this.#socket) : null
    return socket !== null && !socket.readableEnded && (socket.errored ?? null) === null && !this.timedOut
  }

  /** Called when the connection closes. The response then looks as if it had no socket yet, and stays writable. */
  hideConnection(): void {
    if (!ownsSocket(this.#response) || this.#response.socket === null) return
    this.#socket = this.#response.socket
    setSocket(this.#response, null)
  }

  /** Undoes the changes that Node.js makes before it emits `close`. */
  hide(): void {
    this.#isClosed = true
    // A response of HTTP/2 only emits the event, and ignores later writes by itself.
    if (!ownsSocket(this.#response)) return
    setClosed(this.#response, false)
    this.hideConnection()
  }

  /** Node.js needs the socket to send the response. */
  giveSocketBack(): void {
    if (this.#socket !== null && this.#response.socket === null) setSocket(this.#response, this.#socket)
  }

  /** Stops hiding the hang-up. Returns whether `close` has to be emitted. */
  show(): boolean {
    if (this.#isClosed && ownsSocket(this.#response)) setClosed(this.#response, true)
    return this.#isClosed
  }
}
