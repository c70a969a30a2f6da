/**
 * Live response: sends a streamed body (../stream/streamed-body.ts) on a response that stays held until its record is stored.
 *
 * @module
 */

import type { ServerResponse } from 'node:http'
import { withoutWork } from '../../domain/transaction/current-work.ts'
import { resumeSocketDestroy } from '../../patches/http/deferred-socket-close.ts'
import { ownsSocket, setClosed } from '../../patches/http/internals.ts'
import type { NativeMethods } from '../../patches/http/response-overlay.ts'
import { SocketListeners } from '../../patches/http/socket-listeners.ts'
import type { Head, StreamHost } from '../stream/streamed-body.ts'
import { writeHeaders } from './whole-response.ts'

/** The part of ./held-response.ts that it needs. */
export interface Holding {
  readonly hasHead: boolean
  readonly isHolding: boolean
  /** Runs `act` as if the response were not held. */
  unheld<T>(act: () => T): T
  flushHeaders(): void
  reopen(): void
}

export class LiveResponse implements StreamHost {
  /** The connection was closed here, and not by the handler. */
  isCut = false
  /** Undefined if the response has no socket of its own. */
  readonly listeners: SocketListeners | undefined
  readonly #response: ServerResponse & { flush?(): void }
  readonly #native: NativeMethods
  readonly #held: Holding
  #hasWritten = false

  constructor(response: ServerResponse, native: NativeMethods, held: Holding) {
    this.#response = response
    this.#native = native
    this.#held = held
    const socket = ownsSocket(response) ? response.socket : null
    this.listeners = typeof socket?.listeners === 'function' ? new SocketListeners(response, socket) : undefined
  }

  open({ status }: Head): void {
    this.#response.statusCode = status
  }

  /** Outside the work, because a write to a broken socket destroys it, which would look like the handler's act. */
  write(bytes: Uint8Array): boolean {
    const write = () => Reflect.apply(this.#native.write, this.#response, [bytes]) as boolean
    const isFast = withoutWork(() => this.#held.unheld(write))
    // The handler has called this method of `compression` before its first bytes went out.
    if (!this.#hasWritten) this.#response.flush?.()
    this.#hasWritten = true
    return isFast
  }

  cut(): void {
    if (this.isCut) return
    this.isCut = true
    const response = this.#response
    resumeSocketDestroy(response)
    // Without an error, HTTP/2 would report the stream as complete.
    const error = ownsSocket(response) ? undefined : new Error('the response is not recorded')
    withoutWork(() => Reflect.apply(this.#native.destroy, response, [error]))
    if (this.#held.isHolding && ownsSocket(response)) setClosed(response, false)
  }

  replayHead({ status, headers }: Head): void {
    if (!this.#held.hasHead) {
      this.#response.statusCode = status
      writeHeaders(this.#response, headers)
    }
    this.#held.flushHeaders()
  }

  reopen(): void {
    this.#held.reopen()
  }
}
