/**
 * Step bytes: the bytes that a route writes during a step are the output of that step. A retry does not run a finished step, so it writes
 * them from the store. The handler writes its own bytes again by itself.
 *
 * A write shows its step by its async context. Bytes that pass through a web stream have none, and belong to the only running step.
 *
 * @module
 */

import type { NewStep } from '../../contracts/store/job/job-store.ts'
import type { StepOutput, StepTry } from '../../domain/lease/step-output.ts'
import { keptHeaders } from '../../domain/operation/response.ts'
import { tryAround } from '../../domain/transaction/current-work.ts'
import { nextTurn } from '../../shared/fake-timer-safe-waits.ts'
import { headerOf, isEventStream } from '../response/response.ts'
import type { PartRows, StoredPart } from './part-rows.ts'
import type { Head, StreamedBody, Writers } from './streamed-body.ts'

/** Encoded and encrypted, it still fits a document of MongoDB. */
const PART_BYTES_MAX = 8_388_608
const COLON = 0x3a
const COMMENTS = /^(?::.*\r?\n)+\r?\n$/

/** What one try has written. */
class Part {
  readonly tried: StepTry
  size = 0
  head: Head | undefined
  ends: true | undefined
  hasReturned = false
  /** Its bytes are too many, or cannot be told from others. */
  isLost = false

  constructor(tried: StepTry) {
    this.tried = tried
  }
}

export class StepBytes implements StepOutput, Writers {
  /** A finished step has written bytes that are not stored, so no attempt can have the whole body. */
  hasGap = false
  /** This attempt's body has bytes of a failed call, or lacks some. A retry may still get the right one. */
  isMixed = false
  /** Of the step that has ended last. */
  lastError: unknown
  readonly #owner: object
  readonly #body: StreamedBody
  readonly #rows: PartRows
  readonly #bytesMax: number
  /** With the calls that are given up and go on. */
  readonly #running: Set<StepTry> = new Set()
  readonly #haveWritten: WeakSet<StepTry> = new WeakSet()
  readonly #parts: Map<string, Part> = new Map()

  /** @param bytesMax - Of a part that may be stored. */
  constructor(owner: object, body: StreamedBody, rows: PartRows, bytesMax: number) {
    this.#owner = owner
    this.#body = body
    this.#rows = rows
    this.#bytesMax = Math.min(bytesMax, PART_BYTES_MAX)
  }

  ofHead(head: Head): void {
    const part = this.#writingPart()
    if (part) part.head = { status: head.status, headers: keptHeaders(head.headers) }
  }

  ofBytes(bytes: Uint8Array): Part | undefined | null {
    const part = this.#isHeartbeat(bytes) ? undefined : this.#writingPart()
    if (!part) return part
    part.size += bytes.byteLength
    part.isLost ||= part.size > this.#bytesMax
    return part
  }

  ofEnd(): void {
    const part = this.#writingPart()
    if (part) part.ends = true
  }

  drain(): Promise<void> {
    return nextTurn()
  }

  begins(tried: StepTry): void {
    this.#takeBack(tried.step)
    this.#running.add(tried)
    // Until now a status could still tell a retry that a call is unknown or refused.
    if (tried.role !== 'reconcile') this.#body.release()
  }

  settled(tried: StepTry, hasReturned: boolean): void {
    this.#running.delete(tried)
    if (tried.isOver) return
    if (!hasReturned) return this.#takeBack(tried.step)
    this.#haveWritten.delete(tried)
    // A compressor holds bytes back, and a stream that is closed or destroyed drops them.
    const isUnseen = this.#isEncoded || this.#body.isClosed || (this.isMixed && this.#body.hasEnded)
    const replacesStored = tried.role !== 'reconcile' && this.#rows.byStep.has(tried.step)
    const part = isUnseen || replacesStored ? this.#partOf(tried) : this.#parts.get(tried.step)
    if (part === undefined) return
    part.hasReturned = true
    part.isLost ||= isUnseen
  }

  store(step: string): Promise<void> | undefined {
    const part = this.#parts.get(step)
    return part?.hasReturned === true ? this.#rows.store(step, () => this.#storedFormOf(part)) : undefined
  }

  rowOf(step: string): NewStep | undefined {
    const part = this.#parts.get(step)
    return part && this.#rows.rowOf(step, this.#storedFormOf(part))
  }

  replay(step: string): Promise<void> | undefined {
    const stored = this.#parts.get(step)?.hasReturned === true ? undefined : this.#rows.take(step)
    if (stored === undefined) return undefined
    this.#takeBack(step)
    return nextTurn().then(() => {
      if (stored !== null)
        return this.#body.replay(Buffer.from(stored.body, 'base64'), stored.head, stored.ends === true)
      this.hasGap = true
      this.#stopSending()
    })
  }

  ended(step: string, error?: unknown): void {
    this.lastError = error
    if (error === undefined) this.#parts.delete(step)
    else this.#takeBack(step)
  }

  /** Undefined for the handler; null for a call that has failed or is given up. */
  #writingPart(): Part | undefined | null {
    const around = tryAround(this.#owner) as StepTry | undefined
    if (around?.isOver === false) return this.#writtenBy(around)
    if (around !== undefined && (this.#running.has(around) || this.#haveWritten.has(around))) return null
    const running = [...this.#running]
    const parts = running.filter(({ isOver }) => !isOver).map((tried) => this.#writtenBy(tried))
    const mayBeLate = running.some((tried) => tried.isOver && this.#haveWritten.has(tried))
    if (mayBeLate) this.#mix()
    if (mayBeLate || parts.length > 1) for (const part of parts) part.isLost = true
    return parts[0]
  }

  #writtenBy(tried: StepTry): Part {
    const isFirst = !this.#haveWritten.has(tried)
    this.#haveWritten.add(tried)
    if (isFirst && (tried.role === 'call' || tried.role === 'reconcile')) this.#rows.noteBegun(tried.step)
    return this.#partOf(tried)
  }

  #partOf(tried: StepTry): Part {
    return this.#parts.getOrInsertComputed(tried.step, () => new Part(tried))
  }

  #storedFormOf(part: Part): StoredPart | null {
    const bytes = part.isLost ? undefined : this.#body.bytesOf(part)
    return bytes === undefined ? null : { body: bytes.toString('base64'), head: part.head, ends: part.ends }
  }

  #takeBack(step: string): void {
    const part = this.#parts.get(step)
    if (part === undefined) return
    this.#parts.delete(step)
    this.#body.remove(part)
    const isReopened = (part.head !== undefined || part.ends === true) && this.#body.reopen()
    if (part.isLost || this.#isEncoded || (part.ends === true && !isReopened)) this.#mix()
  }

  #mix(): void {
    this.isMixed = true
    this.#stopSending()
  }

  #stopSending(): void {
    this.#body.cut()
    this.#body.leave()
  }

  get #isEncoded(): boolean {
    return headerOf(this.#body.head?.headers ?? [], 'content-encoding') !== undefined
  }

  /** A timer writes such comments whatever step runs, and they mean nothing. */
  #isHeartbeat(bytes: Uint8Array): boolean {
    if (bytes[0] !== COLON || !isEventStream(this.#body.head?.headers ?? [])) return false
    return this.#body.isBetweenEvents && COMMENTS.test(Buffer.from(bytes).toString('latin1'))
  }
}
