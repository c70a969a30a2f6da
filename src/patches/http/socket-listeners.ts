/**
 * Socket listeners: keeps the end of a connection from the listeners that a handler has added to it, until its response is released.
 * Koa would otherwise destroy the stream of the body, to which a paid call still writes.
 *
 * @module
 */

import type { Socket } from 'node:net'

type Listener = (...given: unknown[]) => void

export class SocketListeners {
  readonly #socket: Socket
  readonly #earlier: ReadonlySet<unknown>
  readonly #hidden: Listener[] = []

  /** Call it before the handler starts. */
  constructor(response: object, socket: Socket) {
    // The package on-finished keeps all callbacks of a response behind the listeners of the first, such as that of a logger.
    if ('__onFinished' in response) response.__onFinished = null
    this.#socket = socket
    this.#earlier = new Set([...socket.listeners('close'), ...socket.listeners('error')])
  }

  /** Call it before the socket emits its events. */
  hide(): void {
    for (const event of ['close', 'error']) {
      const added = this.#socket.listeners(event).filter((listener) => !this.#earlier.has(listener)) as Listener[]
      for (const listener of added) this.#socket.off(event, listener)
      if (event === 'close') this.#hidden.push(...added)
    }
  }

  show(): void {
    for (const listener of this.#hidden.splice(0)) listener.call(this.#socket, false)
  }
}
