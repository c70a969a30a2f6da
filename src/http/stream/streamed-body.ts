/**
 * Streamed body: a body of unknown length in a route with `mode: 'run'`. Its bytes go to the caller while they are collected for the
 * record. The host ends the response only after that is stored, so a stream that is not recorded is always cut.
 *
 * @module
 */

import { after, nextTurn, soon } from '../../shared/fake-timer-safe-waits.ts'
import { type BodyLimits, isStream, type Produced, type WholeResponse } from '../response/response.ts'
import { WrittenBytes } from './written-bytes.ts'

export type Head = Pick<WholeResponse, 'status' | 'headers'>

/** The adapter's side of a stream. */
export interface StreamHost {
  /** Sends the head. */
  open(head: Head): void
  /** false: the caller is slow, and `drained` follows. */
  write(bytes: Uint8Array): boolean
  /** Closes the connection so that the caller sees an error. */
  cut(): void
  /** Only where a step can write the head. Begins the body with this one, unless the handler has its own. */
  replayHead?(head: Head): void
  /** Only there. Lets the handler write the head and the end again. */
  reopen?(): void
}

/** Says which step has written. Each method returns that step's mark, undefined for the handler, or null to drop the bytes. */
export interface Writers {
  ofHead(head: Head): void
  ofBytes(bytes: Uint8Array): object | undefined | null
  ofEnd(): void
}

/** `waiting`: nothing is sent yet. `over`: the caller has left or is cut, and the work goes on for its retry. */
type Phase = 'waiting' | 'live' | 'over'

const BLANK_LINE = /\n\r?\n$/
/** A slow caller gets its bytes together, at the latest after this time. Behind a compressor, a host never reports `drained`. */
const GATHER_MS = 50

export class StreamedBody {
  head: Head | undefined
  hasEnded = false
  /** The head has gone out, so no other response can. */
  wasOpened = false
  writers: Writers | undefined
  /** Called when the body has outlasted its first turn of the event loop. */
  onStream: (() => void) | undefined
  readonly #limits: BodyLimits
  readonly #settle: () => Promise<void>
  #host: StreamHost | undefined
  #produce: ((produced: Produced) => void) | undefined
  /** Above the limit, only those that are not sent yet. */
  #written = new WrittenBytes()
  #size = 0
  /** How many of `#written` the host has. */
  #sent = 0
  /** Set while the caller is slow. */
  #stopGathering: (() => void) | undefined
  #phase: Phase = 'waiting'
  #isStream = false
  #isHeld: boolean
  #drain: PromiseWithResolvers<void> | undefined

  /**
   * @param settle - Resolves when the handler has stopped taking steps.
   * @param isHeld - Nothing is sent before `release`.
   */
  constructor(limits: BodyLimits, settle: () => Promise<void>, isHeld: boolean) {
    this.#limits = limits
    this.#settle = settle
    this.#isHeld = isHeld
  }

  /** @param produce - Gets the whole response after its end. */
  attach(host: StreamHost, produce: (produced: Produced) => void): void {
    this.#host = host
    this.#produce = produce
  }

  /** A body that ends in the same turn of the event loop is sent as a whole. */
  begin(head: Head): void {
    this.head ??= head
    this.writers?.ofHead(this.head)
    soon(() => {
      if (this.hasEnded || this.#produce === undefined) return
      this.#isStream = true
      this.onStream?.()
      this.#open()
    })
  }

  /** @returns a promise if the writer must wait. Below the limit it never does, so a slow caller does not hold up a paid call. */
  write(bytes: Uint8Array): Promise<void> | undefined {
    const writer = bytes.byteLength === 0 ? null : this.writers?.ofBytes(bytes)
    return writer === null ? undefined : this.#add(writer, bytes)
  }

  /** The response is complete after the last step, which may follow the end. */
  end(): void {
    if (this.hasEnded) return
    this.writers?.ofEnd()
    this.#end()
  }

  /** Writes what a step has written in an earlier attempt. */
  replay(bytes: Uint8Array, head: Head | undefined, ends: boolean): void {
    if (head !== undefined) this.#host?.replayHead?.(head)
    void this.#add(undefined, bytes)
    if (ends) this.#end()
  }

  release(): void {
    this.#isHeld = false
    if (this.#isStream) this.#open()
  }

  /** Removes the bytes of a failed step. They cannot be taken from the caller, who has to ask again. */
  remove(writer: object): void {
    const kept = this.#written.without(writer)
    if (this.#isTooBig || kept.length < this.#written.length) this.cut()
    if (!this.#isTooBig) this.#size = kept.length
    this.#written = kept
  }

  /** Undefined if the body is too big to be stored. */
  bytesOf(writer: object): Buffer | undefined {
    return this.#isTooBig ? undefined : this.#written.of(writer)
  }

  /** After a failed step has written the head or the end. @returns false if the host cannot do that. */
  reopen(): boolean {
    if (this.#host?.reopen === undefined) return false
    this.hasEnded = false
    this.#host.reopen()
    return true
  }

  cut(): void {
    if (this.#phase !== 'live') return
    this.leave()
    this.#host?.cut()
  }

  /** Nothing more is sent to the caller. */
  leave(): void {
    this.#phase = 'over'
    this.drained()
  }

  drained(): void {
    this.#send()
    this.#drain?.resolve()
    this.#drain = undefined
  }

  /** The request has its answer. */
  close(): void {
    this.#produce = undefined
    this.leave()
  }

  get isClosed(): boolean {
    return this.head !== undefined && this.#produce === undefined
  }

  /** Whole, unless it has gone out or nobody waits for it. */
  get bytes(): Buffer {
    return this.#written.last(this.#written.length)
  }

  get isBetweenEvents(): boolean {
    const last = this.#written.last(3)
    return last.length === 0 || BLANK_LINE.test(last.toString('latin1'))
  }

  get #isTooBig(): boolean {
    return this.#size > this.#limits.streamBytesMax
  }

  #add(writer: object | undefined, bytes: Uint8Array): Promise<void> | undefined {
    this.#written.add(writer, bytes)
    this.#size += bytes.byteLength
    if (!this.#isTooBig) return void (this.#stopGathering === undefined && this.#send())
    this.#isHeld = false
    this.#open()
    this.#send()
    if (this.#phase !== 'waiting') [this.#written, this.#sent] = [new WrittenBytes(), 0]
    // Without a caller, a source that never waits would block the process.
    if (this.#phase === 'over') return nextTurn()
    return this.#stopGathering === undefined ? undefined : (this.#drain ??= Promise.withResolvers()).promise
  }

  /** Gives the host all that it lacks. Its queue would also keep an object for each write. */
  #send(): void {
    this.#stopGathering?.()
    this.#stopGathering = undefined
    if (this.#phase !== 'live' || this.#sent === this.#written.length) return
    const unsent = this.#written.last(this.#written.length - this.#sent)
    this.#sent = this.#written.length
    if (this.#host?.write(unsent) === false) this.#stopGathering = after(GATHER_MS, () => this.#send())
  }

  #open(): void {
    if (this.#phase !== 'waiting' || this.#isHeld || this.hasEnded || this.head === undefined) return
    this.#phase = 'live'
    this.wasOpened = true
    this.#host?.open(this.head)
    this.#sent = this.#written.length
    this.#host?.write(this.bytes)
  }

  #end(): void {
    this.hasEnded = true
    this.#send()
    void this.#settle().then(() => {
      this.#send()
      if (this.hasEnded && this.head !== undefined) this.#produce?.(this.#produced(this.head))
    })
  }

  #produced(head: Head): Produced {
    const { responseBytesMax, streamBytesMax } = this.#limits
    const bytesMax = this.#isStream || isStream(head.headers) ? streamBytesMax : responseBytesMax
    if (this.#size > bytesMax) return { kind: 'unstorable', ...head, reason: 'too-big' }
    return { kind: 'whole', response: { ...head, body: this.bytes } }
  }
}
