/**
 * Hang-up: hides from a handler that its caller has gone, as long as its answer is held. Frameworks stop answering a
 * closed response, and then there would be nothing to store.
 *
 * @module
 */

import type { ServerResponse } from 'node:http'
import { ownsSocket, setClosed, setSocket } from './internals.ts'

export class HangUp {
  readonly #response: ServerResponse
  /** Node has told that the connection is closed. */
  #isClosed = false
  #socket: ServerResponse['socket'] = null
  /** The server has closed an idle connection: a held answer looks idle. */
  timedOut = false

  constructor(response: ServerResponse) {
    this.#response = response
  }

  /** Neither the caller nor a time-out has closed the connection, so what answers has. */
  get isOurs(): boolean {
    const socket = ownsSocket(this.#response) ? (this.#response.socket ?? this.#socket) : null
    return socket !== null && !socket.readableEnded && (socket.errored ?? null) === null && !this.timedOut
  }

  /** The connection is about to close: from now on the response looks as if it had none yet, and can be written. */
  hideConnection(): void {
    if (!ownsSocket(this.#response) || this.#response.socket === null) return
    this.#socket = this.#response.socket
    setSocket(this.#response, null)
  }

  /** Undoes what node does before it tells of a closed connection. */
  hide(): void {
    this.#isClosed = true
    // A response of HTTP/2 shows no sign of it but the event, and drops by itself what is sent later.
    if (!ownsSocket(this.#response)) return
    setClosed(this.#response, false)
    this.hideConnection()
  }

  /** The answer is about to be sent: node has to see where it goes. */
  giveSocketBack(): void {
    if (this.#socket !== null && this.#response.socket === null) setSocket(this.#response, this.#socket)
  }

  /** From now on the response shows it. Returns whether `close` has to be told. */
  show(): boolean {
    if (this.#isClosed && ownsSocket(this.#response)) setClosed(this.#response, true)
    return this.#isClosed
  }
}
