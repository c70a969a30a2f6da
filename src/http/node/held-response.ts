/**
 * Held response: a `ServerResponse` on which a handler answers as always, while nothing of it leaves the process.
 *
 * Frameworks hand out the real object and answer in many ways (`end`, `pipe`, `sendFile`, error handlers), and all of
 * them end in the few methods that ./overlay.ts lays over it. So one file serves them all. To the handler the response
 * looks as if what it has written had been sent, and refuses what node would refuse then.
 *
 * One thing is different. The first complete answer counts, and whatever comes after its end is dropped without an error:
 * an error would make a framework cut the connection, on which the answer has yet to leave.
 *
 * A caller that hangs up does not end the work: as long as the answer is held, the response shows no sign of it.
 *
 * @module
 */

import { type ServerResponse, STATUS_CODES } from 'node:http'
import { currentWork, isInside } from '../../domain/transaction/running.ts'
import { addPiece, joinPieces } from '../request/pieces.ts'
import { type Produced, sharedHeaders, type UnstorableReason, type WholeResponse } from '../response/response.ts'
import { deferSocketDestroy, resumeSocketDestroy, watchConnection } from './connection.ts'
import { HangUp } from './hang-up.ts'
import { type Holder, type NativeMethods, redirectMethods, type Trailers, watchHeaderChanges } from './overlay.ts'
import { type HeaderEntry, headerEntries, headerList, reasonPhraseOf, setReasonPhrase, writeHeaders } from './whole.ts'
import {
  applyHeadArguments,
  bodyArguments,
  checkLength,
  checkTrailers,
  hasBody,
  headersSentError,
  invalidChunkError,
} from './written.ts'

/**
 * - `holding`: the handler is answering.
 * - `ended`: its answer is complete and waits for the commit.
 * - `open`: released; what the handler does goes out.
 * - `dropped`: something else is sent; what the handler does is dropped.
 */
type Phase = 'holding' | 'ended' | 'open' | 'dropped'

export interface HoldOptions {
  /** Largest body that is held, bytes. */
  readonly bytesMax: number
  /** Whether an answer that cannot be kept may go out all the same. */
  readonly passUnstorable: boolean
}

export class HeldResponse implements Holder {
  /**
   * The handler's answer once it is complete, or known to be one that cannot be kept. Rejects when the handler, or the
   * framework for it, has cut it off: then there will be none.
   */
  readonly produced: Promise<Produced>
  readonly #response: ServerResponse
  readonly #options: HoldOptions
  readonly #native: NativeMethods
  /** What lay on the response before the handler started: headers of outer layers. */
  readonly #outer: readonly HeaderEntry[]
  /** What the handler runs in. */
  readonly #work: object | undefined = currentWork()
  #resolve: (produced: Produced) => void = () => {}
  #reject: (error: Error) => void = () => {}
  #phase: Phase = 'holding'
  #chunks: Uint8Array[] = []
  #size = 0
  #trailers: Trailers[] = []
  #needDrain = false
  /** As in node: what is set on the response after its head is not the answer's. */
  #status = 200
  #reason: string | undefined
  /** `produced` is settled. */
  #settled = false
  /** Cut off by the handler after a part of it was told. */
  #cut = false
  /** Changes of headers come too late and are dropped. */
  #frozen = false
  #hangUp: HangUp | undefined
  hasHead = false
  hasEnded = false

  constructor(response: ServerResponse, options: HoldOptions) {
    this.#response = response
    this.#options = options
    this.produced = new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
    })
    this.#outer = headerEntries(response)
    this.#native = redirectMethods(response, this)
    watchConnection(response)
    if (response.destroyed) this.#hideHangUp()
  }

  get isHolding(): boolean {
    return this.#phase === 'holding' || this.#phase === 'ended'
  }

  /**
   * Sends the handler's own answer, or the part of it that is there and then the rest as it comes.
   *
   * @param mark - Name of a header that is added with the value `true`.
   */
  release(mark?: string): void {
    if (!this.isHolding) return
    this.#open('open')
    const response = this.#response
    if (mark !== undefined && !response.headersSent) response.setHeader(mark, 'true')
    if (this.hasHead) {
      response.statusCode = this.#status
      setReasonPhrase(response, this.#reason)
    }
    if (!this.hasEnded) {
      for (const chunk of this.#chunks) Reflect.apply(this.#native.write, response, [chunk])
      if (this.#needDrain) queueMicrotask(() => response.emit('drain'))
      if (this.#cut) response.destroy()
    } else {
      for (const trailers of this.#trailers) Reflect.apply(this.#native.addTrailers, response, [trailers])
      this.#send(joinPieces(this.#chunks))
    }
    this.#chunks = []
    this.#showHangUp()
  }

  /** Sends something else; whatever the handler has done or will do is dropped. */
  replace({ status, headers, body }: WholeResponse): void {
    if (!this.isHolding) return
    this.#chunks = []
    this.#open('dropped')
    const response = this.#response
    this.#resetHeaders()
    writeHeaders(response, headers)
    response.statusCode = status
    setReasonPhrase(response, STATUS_CODES[status])
    this.#send(Buffer.from(body))
    this.#showHangUp()
  }

  /** Answers in place of a handler that failed before its answer was complete. */
  fail(answer: WholeResponse): void {
    const response = this.#response
    if (this.#phase === 'holding' && !this.#settled) {
      this.#chunks = []
      this.#size = 0
      this.hasHead = false
      this.#resetHeaders()
      writeHeaders(response, answer.headers)
      response.statusCode = answer.status
      setReasonPhrase(response, STATUS_CODES[answer.status])
      response.end(answer.body)
    } else if (!this.hasEnded && this.#phase !== 'dropped') {
      // A part of it may be on its way: cut off is the only way left to say that it is not complete.
      response.destroy()
    }
  }

  #resetHeaders(): void {
    const response = this.#response
    const shared = sharedHeaders(headerList(response))
    for (const name of response.getHeaderNames()) response.removeHeader(name)
    for (const [name, value] of this.#outer) response.setHeader(name, value)
    writeHeaders(response, shared)
  }

  /** From now on what reaches the response goes to the socket, except the handler's own doings when they are dropped. */
  #open(phase: 'open' | 'dropped'): void {
    this.#phase = phase
    this.#frozen = false
    this.#hangUp?.giveSocketBack()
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
      // Node's own way of writing what `replace` has set, also when an outer layer delays the end.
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
    if (announcesEventStream(response)) this.#unstorable('event-stream')
    else if (response.hasHeader('trailer')) this.#unstorable('trailers')
    return response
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
    if (this.#phase === 'holding') this.#head()
  }

  write(args: unknown[]): boolean {
    if (this.#phase === 'open') return Reflect.apply(this.#native.write, this.#response, args) as boolean
    const { chunk, callback } = bodyArguments(args)
    if (chunk === undefined) throw invalidChunkError(args[0])
    if (callback !== undefined) queueMicrotask(() => callback(null))
    if (this.#phase !== 'holding') return true
    this.#head()
    checkLength(this.#response, this.#size + chunk.byteLength, 'write')
    this.#take(chunk)
    // Once the answer is told, what follows waits for the commit.
    this.#needDrain = this.#settled && this.#phase === 'holding'
    return !this.#needDrain
  }

  end(args: unknown[]): ServerResponse {
    const response = this.#response
    if (this.#phase === 'open') return Reflect.apply(this.#native.end, response, args) as ServerResponse
    const { chunk, callback } = bodyArguments(args)
    if (callback !== undefined) response.once('finish', callback)
    if (this.#phase !== 'holding') return response
    this.#head()
    checkLength(response, this.#size + (chunk?.byteLength ?? 0), 'end')
    if (chunk !== undefined) this.#take(chunk)
    if (this.#phase !== 'holding') return response
    this.hasEnded = true
    this.#phase = 'ended'
    deferSocketDestroy(response)
    this.#freezeHeaders()
    const body = this.#settled ? Buffer.alloc(0) : joinPieces(this.#chunks)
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
      this.#unstorable('trailers')
    }
  }

  #take(chunk: Buffer): void {
    if (!hasBody(this.#status)) return
    addPiece(this.#chunks, chunk)
    this.#size += chunk.byteLength
    if (this.#size > this.#options.bytesMax) this.#unstorable('too-big')
  }

  #unstorable(reason: UnstorableReason): void {
    const status = this.#status
    this.#report({ kind: 'unstorable', status, headers: headerList(this.#response), reason })
    // A released status goes out whatever its form; only what would be stored is refused.
    if (!this.#options.passUnstorable && status < 400) this.#chunks = []
  }

  #report(produced: Produced): void {
    if (this.#settled) return
    this.#settled = true
    this.#resolve(produced)
  }

  /** What a broken pipe and many error handlers do: nothing of the answer has left, so it can be another one. */
  destroy(error?: Error): ServerResponse {
    const response = this.#response
    if (this.#phase === 'open') return Reflect.apply(this.#native.destroy, response, [error]) as ServerResponse
    if (this.#phase === 'holding') {
      if (this.#settled) this.#cut = true
      else this.#abandon(error ?? new Error('the handler destroyed its response before it was complete'))
    }
    return response
  }

  #abandon(error: Error): void {
    this.#settled = true
    // The guard may have stopped waiting.
    this.produced.catch(() => {})
    this.#reject(error)
  }

  /** The handler, or its framework, closes it instead of answering; or the caller has gone, and that is hidden. */
  connectionCloses(error: Error | undefined): void {
    if (this.#phase === 'holding' && !this.#settled && this.#work !== undefined && isInside(this.#work)) {
      this.#abandon(new Error('the handler closed the connection before its response was complete'))
    }
    const hide = () => {
      if (this.isHolding) this.#hangingUp().hideConnection()
    }
    // Whoever listens hears of an error first: Koa would answer it where it finds the response open.
    if (error === undefined) hide()
    else process.nextTick(hide)
  }

  emit(event: string, args: unknown[]): boolean {
    if (event === 'close' && this.isHolding) {
      this.#hideHangUp()
      return false
    }
    if (event === 'timeout') this.#hangingUp().timedOut = true
    return Reflect.apply(this.#native.emit, this.#response, [event, ...args]) as boolean
  }

  #hideHangUp(): void {
    const hangUp = this.#hangingUp()
    if (hangUp.isOurs && this.#phase === 'holding' && this.hasHead && !this.#settled) {
      this.#abandon(new Error('the connection closed before the response was complete'))
    }
    hangUp.hide()
  }

  #showHangUp(): void {
    if (this.#hangUp?.show() === true) Reflect.apply(this.#native.emit, this.#response, ['close'])
  }

  #hangingUp(): HangUp {
    this.#hangUp ??= new HangUp(this.#response)
    return this.#hangUp
  }
}

function announcesEventStream(response: ServerResponse): boolean {
  return String(response.getHeader('content-type') ?? '')
    .toLowerCase()
    .startsWith('text/event-stream')
}
