/**
 * Shared reads: all open pages get the answers of the same reads, so their number does not matter to the database.
 *
 * A read cannot be cancelled. One that hangs keeps its slot for a while, so that the console does not fill the application's
 * pool, and is then given up, so that a lost connection does not block the console for ever.
 *
 * @module
 */

import { bounded } from '../../src/shared/waiting.ts'
import { Refusal } from './handler-types.ts'

export interface SharingLimits {
  /** Counted from the end of a read. It equals the pause between two polls of a page. */
  readonly freshMs: number
  /** A read in the background starts at most this often. One page causes it at every second poll. */
  readonly backgroundEveryMs: number
  /** An older answer is not shown while its successor is read. */
  readonly staleMs: number
  readonly answerMs: number
  readonly giveUpMs: number
  readonly readsMax: number
  readonly questionsMax: number
}

export const SHARING: SharingLimits = {
  freshMs: 2_000,
  backgroundEveryMs: 4_000,
  staleMs: 20_000,
  answerMs: 8_000,
  giveUpMs: 20_000,
  readsMax: 3,
  questionsMax: 200,
}
const GLANCE_MS = 50

interface Flight {
  readonly answer: Promise<unknown>
  readonly startedAt: number
  endedAt?: number
  /** The flight before it, while this one runs. */
  last?: Flight | undefined
}

export class SharedReads {
  readonly #flights = new Map<string, Flight>()
  readonly #waiting: (() => void)[] = []
  readonly #limits: SharingLimits
  #reading = 0

  constructor(limits: SharingLimits = SHARING) {
    this.#limits = limits
  }

  /** @param meanwhile - Makes it a read in the background. It is the answer until there is a recent one. */
  async get(question: string, read: () => Promise<unknown>, meanwhile?: object): Promise<unknown> {
    const { answerMs, staleMs, backgroundEveryMs } = this.#limits
    const flight = this.#flightOf(question, read, meanwhile === undefined ? 0 : backgroundEveryMs)
    const leftMs = Math.max(0, flight.startedAt + answerMs - performance.now())
    const waited = await bounded(flight.answer, meanwhile === undefined ? leftMs : GLANCE_MS)
    if (waited.kind === 'done') return waited.value
    if (meanwhile === undefined || leftMs === 0) throw silence()
    const { last } = flight
    return last?.endedAt !== undefined && performance.now() - last.endedAt < staleMs ? last.answer : meanwhile
  }

  /** Later questions get neither a stored answer nor that of a running read. */
  forget(): void {
    this.#flights.clear()
  }

  #flightOf(question: string, read: () => Promise<unknown>, everyMs: number): Flight {
    const startedAt = performance.now()
    const last = this.#flights.get(question)
    if (last !== undefined) {
      const freshUntil = Math.max((last.endedAt ?? Infinity) + this.#limits.freshMs, last.startedAt + everyMs)
      if (startedAt < freshUntil) return last
    }
    const flight: Flight = { answer: this.#inSlot(read), startedAt, last }
    const ended = () => Object.assign(flight, { endedAt: performance.now(), last: undefined })
    flight.answer.then(ended, ended)
    this.#flights.delete(question)
    this.#flights.set(question, flight)
    for (const oldest of [...this.#flights.keys()].slice(0, -this.#limits.questionsMax)) this.#flights.delete(oldest)
    return flight
  }

  async #inSlot(read: () => Promise<unknown>): Promise<unknown> {
    const { readsMax, questionsMax, answerMs, giveUpMs } = this.#limits
    const askedAt = performance.now()
    if (this.#waiting.length >= questionsMax) throw silence()
    if (this.#reading < readsMax) this.#reading += 1
    else await new Promise<void>((resolve) => this.#waiting.push(resolve))
    let timer: NodeJS.Timeout | undefined
    try {
      if (performance.now() - askedAt > answerMs) throw silence()
      const givenUp = new Promise((_, reject) => (timer = setTimeout(() => reject(silence()), giveUpMs).unref()))
      return await Promise.race([read(), givenUp])
    } finally {
      clearTimeout(timer)
      const next = this.#waiting.shift()
      if (next === undefined) this.#reading -= 1
      else next()
    }
  }
}

export function silence(more = ''): Refusal {
  return new Refusal('unavailable', `The database does not answer in time.${more}`)
}
