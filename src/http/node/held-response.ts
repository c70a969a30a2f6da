/**
 * Held response: a `ServerResponse` on which a handler answers as always, while nothing of it leaves the process.
 *
 * Frameworks answer in many ways (`end`, `pipe`, `sendFile`, error handlers), and all of them reach the few methods that
 * are redirected to this class. `end` resolves `produced`, the guard commits, and `release` sends. To the handler the
 * response looks as if it had been sent, and it throws the same errors as Node.js.
 *
 * One thing is different: writes after the end are dropped without an error. An error would make the framework destroy the
 * connection on which the response has yet to be sent.
 *
 * With `mode: 'run'`, the bytes of a stream do leave (./live-response.ts), and only its end is held.
 *
 * A caller that hangs up does not end the work: as long as the answer is held, the response shows no sign of it.
 *
 * @module
 */

import type { ServerResponse } from 'node:http'
import { isFinalStatus } from '../../domain/operation/response.ts'
import { currentWork, isInside, withoutWork } from '../../domain/transaction/current-work.ts'
import { noteAnswer } from '../../domain/transaction/refused-write.ts'
import { deferSocketDestroy, resumeSocketDestroy, watchConnection } from '../../patches/http/deferred-socket-close.ts'
import { ClientDisconnect } from '../../patches/http/hide-client-disconnect.ts'
import { http } from '../../patches/http/http-module.ts'
import {
  type Holder,
  type NativeMethods,
  redirectMethods,
  type Trailers,
  watchHeaderChanges,
} from '../../patches/http/response-overlay.ts'
import { inOwnWords } from '../../shared/error-name.ts'
import { microtask } from '../../shared/fake-timer-safe-waits.ts'
import { addChunk, joinChunks } from '../request/body-chunks.ts'
import {
  type BodyLimits,
  type HeaderList,
  type Produced,
  sharedHeaders,
  type UnstorableReason,
  type WholeResponse,
} from '../response/response.ts'
import { ResponseDestroyed } from '../stream/route-stream.ts'
import type { StreamedBody } from '../stream/streamed-body.ts'
import { type Holding, LiveResponse } from './live-response.ts'
import {
  type HeaderEntry,
  hasBody,
  headerEntries,
  headerList,
  reasonPhraseOf,
  setHead,
  setReasonPhrase,
  writeHeaders,
} from './whole-response.ts'
import {
  applyHeadArguments,
  bodyArguments,
  checkLength,
  checkTrailers,
  headersSentError,
  invalidChunkError,
} from './write-arguments.ts'

/**
 * - `holding`: the handler is answering.
 * - `ended`: its answer is complete and waits for the commit.
 * - `open`: released; the handler's writes go to the socket.
 * - `dropped`: replaced; the handler's writes are dropped.
 */
type Phase = 'holding' | 'ended' | 'open' | 'dropped'

export interface HoldOptions {
  readonly limits: BodyLimits
  /** Whether a response that cannot be stored may still be sent. */
  readonly passUnstorable: boolean
  /** Takes a successful body of unknown length, which then goes out while the response is held. */
  readonly stream?: StreamedBody | undefined
}

export class HeldResponse implements Holder, Holding {
  /**
   * Resolves when the handler's response is complete, or turns out not to be storable. Rejects if the handler or the
   * framework destroys it before that.
   */
  readonly produced: Promise<Produced>
  readonly #response: ServerResponse
  readonly #options: HoldOptions
  readonly #native: NativeMethods
  /** Headers that outer middleware set before the handler started. */
  readonly #outer: readonly HeaderEntry[]
  /** The work in which the handler runs. */
  readonly #work: object | undefined = currentWork()
  readonly #producing = Promise.withResolvers<Produced>()
  #phase: Phase = 'holding'
  #chunks: Uint8Array[] = []
  #size = 0
  #trailers: Trailers[] = []
  #needDrain = false
  /** As in Node.js, a status that is set after the head has no effect. */
  #status = 200
  #reason: string | undefined
  /** `produced` is settled. */
  #settled = false
  /** The handler destroyed the response after `produced` was settled. */
  #cut = false
  /** Changes of headers come too late and are dropped. */
  #frozen = false
  /** The body that `replace` sends. The `end` of an injected response passes it to `write`. */
  #replacement: Buffer | undefined
  #disconnect: ClientDisconnect | undefined
  readonly #live: LiveResponse | undefined
  /** Set when the handler has begun such a body. */
  #stream: StreamedBody | undefined
  #bytesMax: number
  /** The value of `produced`, as soon as it has one. */
  result: Produced | undefined
  hasHead = false
  hasEnded = false

  constructor(response: ServerResponse, options: HoldOptions) {
    this.#response = response
    this.#options = options
    this.produced = this.#producing.promise
    this.#outer = headerEntries(response)
    this.#native = redirectMethods(response, this)
    this.#bytesMax = options.limits.responseBytesMax
    if (options.stream !== undefined) {
      this.#live = new LiveResponse(response, this.#native, this)
      options.stream.attach(this.#live, (produced) => this.#report(produced))
    }
    watchConnection(response)
    if (response.destroyed) this.#hideDisconnect()
  }

  get isHolding(): boolean {
    return this.#phase === 'holding' || this.#phase === 'ended'
  }

  /**
   * Sends the handler's own answer, or the part of it that is there and then the rest as it comes.
   *
   * @param addedHeaders - Headers to add.
   */
  release(addedHeaders: HeaderList = []): void {
    if (!this.isHolding) return
    const stream = this.#stream
    if (stream !== undefined && (!stream.hasEnded || this.#live?.isCut === true)) return this.#cutStream()
    if (stream !== undefined) this.#chunks = stream.wasOpened ? [] : [stream.bytes]
    this.#open('open')
    const response = this.#response
    if (!response.headersSent) for (const [name, value] of addedHeaders) response.setHeader(name, value)
    if (this.hasHead) {
      response.statusCode = this.#status
      setReasonPhrase(response, this.#reason)
    }
    if (!this.hasEnded && stream === undefined) {
      for (const chunk of this.#chunks) Reflect.apply(this.#native.write, response, [chunk])
      if (this.#needDrain) microtask(() => response.emit('drain'))
      if (this.#cut) response.destroy()
    } else {
      for (const trailers of this.#trailers) Reflect.apply(this.#native.addTrailers, response, [trailers])
      this.#send(joinChunks(this.#chunks))
    }
    this.#chunks = []
    this.#showDisconnect()
  }

  /** Sends another response, and drops all earlier and later writes of the handler. */
  replace(answer: WholeResponse): void {
    if (!this.isHolding) return
    if (this.#stream?.wasOpened === true) return this.#cutStream()
    this.#chunks = []
    this.#open('dropped')
    const response = this.#response
    this.#resetHeaders()
    setHead(response, answer)
    setReasonPhrase(response, http.STATUS_CODES[answer.status])
    this.#replacement = Buffer.from(answer.body)
    this.#send(this.#replacement)
    this.#showDisconnect()
  }

  /** Answers in place of a handler that failed before its answer was complete. */
  fail(answer: WholeResponse): void {
    const response = this.#response
    if (this.#stream !== undefined) return
    if (this.#phase === 'holding' && !this.#settled) {
      this.#chunks = []
      this.#size = 0
      this.hasHead = false
      this.#resetHeaders()
      setHead(response, answer)
      setReasonPhrase(response, http.STATUS_CODES[answer.status])
      response.end(answer.body)
    } else if (!this.hasEnded && this.#phase !== 'dropped') {
      // A part may have been sent, so only a closed connection can show that the response is incomplete.
      response.destroy()
    }
  }

  /** The handler has thrown. Its framework then finds a response without a head, whose writes are dropped, and keeps the connection. */
  failStream(error: unknown): void {
    if (this.#stream === undefined || this.#settled) return
    this.#abandon(error as Error)
    this.#phase = 'ended'
    this.hasHead = false
    this.#freezeHeaders()
  }

  reopen(): void {
    if (this.#settled) return
    this.#phase = 'holding'
    this.hasHead = false
    this.hasEnded = false
    this.#frozen = this.#stream?.wasOpened === true
  }

  unheld<T>(act: () => T): T {
    const [phase, frozen] = [this.#phase, this.#frozen]
    this.#phase = 'open'
    this.#frozen = false
    try {
      return act()
    } finally {
      this.#phase = phase
      this.#frozen = frozen
    }
  }

  #beginStream(): void {
    const { stream } = this.#options
    const response = this.#response
    if (stream === undefined || this.#settled || this.#status >= 300 || !hasBody(this.#status)) return
    if (response.hasHeader('content-length')) return
    this.#stream = stream
    // Outer layers change the headers when the head goes out, as for a compression that the stored body does not have.
    stream.begin({ status: this.#status, headers: headerList(response) })
  }

  #cutStream(): void {
    this.#open('dropped')
    this.#freezeHeaders()
    this.#live?.cut()
    this.#showDisconnect()
  }

  #resetHeaders(): void {
    const response = this.#response
    const shared = sharedHeaders(headerList(response))
    for (const name of response.getHeaderNames()) response.removeHeader(name)
    for (const [name, value] of this.#outer) response.setHeader(name, value)
    writeHeaders(response, shared)
  }

  /** Ends the holding, so that the response can be sent. */
  #open(phase: 'open' | 'dropped'): void {
    this.#phase = phase
    this.#frozen = false
    this.#disconnect?.giveSocketBack()
    resumeSocketDestroy(this.#response)
  }

  #send(body: Buffer): void {
    Reflect.apply(this.#native.end, this.#response, body.byteLength === 0 ? [] : [body])
    // An outer layer may delay the end, and add its headers then.
    if (this.#response.headersSent) this.#freezeHeaders()
  }

  #freezeHeaders(): void {
    this.#frozen = true
    watchHeaderChanges(this.#response)
  }

  mayChangeHeaders(change: string): boolean {
    if (this.#phase === 'holding' && this.hasHead) throw headersSentError(change)
    return !this.#frozen
  }

  writeHead(args: unknown[]): ServerResponse {
    const response = this.#response
    if (this.#phase === 'open') return Reflect.apply(this.#native.writeHead, response, args) as ServerResponse
    if (this.#phase === 'dropped') {
      // Node.js calls this to write the head that `replace` has set, even if outer middleware delays the end.
      return args.length === 1 && !response.headersSent
        ? (Reflect.apply(this.#native.writeHead, response, args) as ServerResponse)
        : response
    }
    if (this.#phase === 'ended') return response
    if (this.hasHead) {
      // Layers that look at a private member of node to see whether there is a head write it again, as it is.
      if (args.length === 1 && args[0] === this.#status) return response
      throw headersSentError('write')
    }
    applyHeadArguments(response, args)
    this.#closeHead()
    if (response.hasHeader('trailer')) this.#unstorable('trailers')
    else if (announcesEventStream(response)) this.#beginEvents()
    else if (response.hasHeader('transfer-encoding')) this.#bytesMax = this.#options.limits.streamBytesMax
    return response
  }

  #beginEvents(): void {
    const { limits, passUnstorable } = this.#options
    this.#bytesMax = limits.streamBytesMax
    this.#beginStream()
    // An error status releases the key, so its stream need not be held.
    if (this.#stream === undefined && (passUnstorable || !isFinalStatus(this.#status))) this.#unstorable('event-stream')
  }

  #closeHead(): void {
    this.hasHead = true
    this.#status = this.#response.statusCode
    this.#reason = reasonPhraseOf(this.#response)
    watchHeaderChanges(this.#response)
  }

  #head(): void {
    if (this.hasHead) return
    // Through the property: layers between us and the handler wait for this call to add their headers.
    this.#response.writeHead(this.#response.statusCode)
    if (!this.hasHead) this.#closeHead()
  }

  flushHeaders(): void {
    if (this.#phase !== 'holding') return
    this.#head()
    if (this.#stream === undefined) this.#beginStream()
  }

  write(args: unknown[]): boolean {
    const passes = this.#phase === 'open' || (this.#phase === 'dropped' && args[0] === this.#replacement)
    if (passes) return Reflect.apply(this.#native.write, this.#response, args) as boolean
    const { chunk, callback } = bodyArguments(args)
    if (chunk === undefined) throw invalidChunkError(args[0])
    if (callback !== undefined) microtask(() => callback(null))
    if (this.#phase !== 'holding') return true
    this.flushHeaders()
    if (this.#stream !== undefined) {
      const slow = this.#stream.write(chunk)
      void slow?.then(() => Reflect.apply(this.#native.emit, this.#response, ['drain']))
      return slow === undefined
    }
    checkLength(this.#response, this.#size + chunk.byteLength, 'write')
    this.#take(chunk)
    // After `produced` is settled, backpressure makes further writes wait for the commit.
    this.#needDrain = this.#settled && this.#phase === 'holding'
    return !this.#needDrain
  }

  end(args: unknown[]): ServerResponse {
    const response = this.#response
    // Session middleware before the guard saves in this call, and is no part of the work.
    if (this.#phase === 'open')
      return withoutWork(() => Reflect.apply(this.#native.end, response, args) as ServerResponse)
    const { chunk, callback } = bodyArguments(args)
    if (callback !== undefined) response.once('finish', callback)
    if (this.#phase !== 'holding') return response
    this.#head()
    checkLength(response, this.#size + (chunk?.byteLength ?? 0), 'end')
    if (chunk !== undefined) void (this.#stream === undefined ? this.#take(chunk) : this.#stream.write(chunk))
    if (this.#phase !== 'holding') return response
    this.hasEnded = true
    noteAnswer(this.#work)
    this.#phase = 'ended'
    deferSocketDestroy(response)
    this.#freezeHeaders()
    if (this.#stream !== undefined) {
      this.#stream.end()
      return response
    }
    const body = this.#settled ? Buffer.alloc(0) : joinChunks(this.#chunks)
    this.#report({ kind: 'whole', response: { status: this.#status, headers: headerList(response), body } })
    return response
  }

  addTrailers(trailers: Trailers): void {
    if (this.#phase === 'open') {
      Reflect.apply(this.#native.addTrailers, this.#response, [trailers])
    } else if (this.#phase === 'holding') {
      checkTrailers(trailers)
      this.#head()
      this.#trailers.push(trailers)
      if (this.#stream === undefined) this.#unstorable('trailers')
    }
  }

  #take(chunk: Buffer): void {
    if (!hasBody(this.#status)) return
    addChunk(this.#chunks, chunk)
    this.#size += chunk.byteLength
    if (this.#size > this.#bytesMax) this.#unstorable('too-big')
  }

  #unstorable(reason: UnstorableReason): void {
    const status = this.#status
    this.#report({ kind: 'unstorable', status, headers: headerList(this.#response), reason })
    // An error status may release the key. Such a response is sent in any form, so its chunks stay.
    if (!this.#options.passUnstorable && status < 400) this.#chunks = []
  }

  #report(produced: Produced): void {
    if (this.#settled) return
    this.#settled = true
    this.result = produced
    this.#producing.resolve(produced)
  }

  /** Called by a broken pipe and by many error handlers. Nothing was sent yet, so the response can still be replaced. */
  destroy(error?: Error): ServerResponse {
    const response = this.#response
    if (this.#phase === 'open') return Reflect.apply(this.#native.destroy, response, [error]) as ServerResponse
    if (this.#phase === 'holding') {
      if (this.#settled) this.#cut = true
      else this.#abandon(error ?? new ResponseDestroyed('the handler destroyed its response before it was complete'))
    }
    return response
  }

  #abandon(error: Error): void {
    this.#settled = true
    // The guard may have stopped waiting.
    this.produced.catch(() => {})
    this.#producing.reject(error)
  }

  /** The handler, or its framework, closes it instead of answering; or the caller has gone, and that is hidden. */
  connectionCloses(error: Error | undefined): void {
    this.#options.stream?.leave()
    this.#live?.listeners?.hide()
    if (this.#phase === 'holding' && !this.#settled && this.#work !== undefined && isInside(this.#work)) {
      this.#abandon(inOwnWords(new Error('the handler closed the connection before its response was complete')))
    }
    const hide = () => {
      if (this.isHolding) this.#clientDisconnect().hideConnection()
    }
    // Error listeners must run first, because Koa would answer the error if it found the response writable.
    if (error === undefined) hide()
    else process.nextTick(hide)
  }

  emit(event: string, args: unknown[]): boolean {
    if (event === 'close' && this.isHolding) {
      this.#hideDisconnect()
      return false
    }
    if (event === 'drain' && this.isHolding && this.#stream !== undefined) {
      this.#stream.drained()
      return false
    }
    if (event === 'timeout') this.#clientDisconnect().timedOut = true
    return Reflect.apply(this.#native.emit, this.#response, [event, ...args]) as boolean
  }

  #hideDisconnect(): void {
    const disconnect = this.#clientDisconnect()
    this.#options.stream?.leave()
    if (
      disconnect.isOurs &&
      this.#live?.isCut !== true &&
      this.#phase === 'holding' &&
      this.hasHead &&
      !this.#settled
    ) {
      this.#abandon(inOwnWords(new Error('the connection closed before the response was complete')))
    }
    disconnect.hide()
  }

  #showDisconnect(): void {
    this.#live?.listeners?.show()
    if (this.#disconnect?.show() === true) Reflect.apply(this.#native.emit, this.#response, ['close'])
  }

  #clientDisconnect(): ClientDisconnect {
    this.#disconnect ??= new ClientDisconnect(this.#response)
    return this.#disconnect
  }
}

function announcesEventStream(response: ServerResponse): boolean {
  return String(response.getHeader('content-type') ?? '')
    .toLowerCase()
    .startsWith('text/event-stream')
}
