/**
 * Admission queue: which waiting caller is served next. Its lines take turns, so a crowd of customers does not stop the jobs.
 *
 * If requests arrive faster than they end, serving the oldest first makes every one wait until its caller has left. So after
 * time-outs, or if many callers leave, the line serves some new requests first. Otherwise it keeps the order, because passing
 * would make patient callers time out.
 *
 * @module
 */

import { FairQueue, type Waiter } from './fair-queue.ts'

/**
 * - `statement`: runs no code of the application, so it never waits for a second connection.
 * - `background`: the transaction of a worker's step or of a message.
 * - `request`: a caller waits for it: a route, `once.transaction`, `once.statement`, or a step of `once.run`.
 */
export type AdmissionLine = 'statement' | 'background' | 'request'

export interface InLine extends Waiter {
  readonly line: AdmissionLine
}

const AFTER: Readonly<Record<AdmissionLine, AdmissionLine>> = {
  statement: 'background',
  background: 'request',
  request: 'statement',
}
/** If one caller has left, the callers of the next requests have waited nearly as long. */
const PASSES_AFTER_LEAVING = 16
const PASSES_MAX = 64
/** Some callers always leave. Each request that is served in order offsets two passes, so more than one in eight must leave. */
const OFFSET = 2
const PASSES_MIN = -32
/** So many more requests must time out than are served. That takes more than twice the capacity. */
const FLOOD = 128

export class AdmissionQueue<W extends InLine> {
  readonly #queues: Readonly<Record<AdmissionLine, FairQueue<W>>>
  #turn: AdmissionLine = 'statement'
  /** If positive, so many more times a new request is served before the older ones. */
  #passes = PASSES_MIN
  /** Recent time-outs of requests, less the requests that were served. */
  #excess = 0

  /** @param lengthMax - Of each line. */
  constructor(lengthMax: number) {
    const queue = () => new FairQueue<W>(lengthMax)
    this.#queues = { statement: queue(), background: queue(), request: queue() }
  }

  add(waiter: W): void {
    if (this.#queues.request.first === undefined) {
      this.#passes = PASSES_MIN
      this.#excess = 0
    }
    this.#queues[waiter.line].add(waiter)
  }

  /** In a flood the line serves only new requests, so a long wait would end in a time-out anyway. */
  get isFlooded(): boolean {
    return this.#excess >= FLOOD && this.#queues.request.first !== undefined
  }

  /** The waiter whose turn is next. */
  get first(): W | undefined {
    const second = AFTER[this.#turn]
    return this.firstOf(this.#turn) ?? this.firstOf(second) ?? this.firstOf(AFTER[second])
  }

  firstOf(line: AdmissionLine): W | undefined {
    return line === 'request' && this.#passes > 0 ? this.#queues.request.newest : this.#queues[line].first
  }

  /** Removes the first waiter of its line. One that is served out of turn changes no turns. */
  take(waiter: W): void {
    if (this.first === waiter) this.#turn = AFTER[waiter.line]
    this.#queues[waiter.line].take(waiter)
    if (waiter.line !== 'request') return
    this.#addPasses(this.#passes > 0 ? -1 : -OFFSET)
    this.#excess = Math.max(this.#excess - 1, 0)
  }

  /** A time-out earns only one pass, because each pass can cause a further time-out. */
  timedOut(waiter: W): void {
    this.#queues[waiter.line].remove(waiter)
    if (waiter.line !== 'request') return
    this.#addPasses(1 - Math.min(this.#passes, 0))
    this.#excess = Math.min(this.#excess + 1, 2 * FLOOD)
  }

  callerLeft(): void {
    this.#addPasses(PASSES_AFTER_LEAVING)
  }

  #addPasses(count: number): void {
    this.#passes = Math.min(Math.max(this.#passes + count, PASSES_MIN), PASSES_MAX)
  }
}
