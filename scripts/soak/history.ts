/**
 * History: every request and answer with its time, in a file outside the database.
 */
import { createWriteStream, type WriteStream } from 'node:fs'

export type Route = 'order' | 'charge' | 'job'

/** Instants are milliseconds of one clock. */
export interface Asked {
  readonly kind: 'asked'
  readonly at: number
  /** Number of the call; its answer has the same. */
  readonly call: number
  readonly key: string
  readonly route: Route
  readonly payload: string
}

/**
 * `outcome`: a final answer with its content. `mismatch`: another payload holds the key. `open`: nothing is promised,
 * so the caller retries (in progress, unavailable, no answer at all).
 */
export interface Answered {
  readonly kind: 'answered'
  readonly at: number
  readonly call: number
  readonly result: 'outcome' | 'mismatch' | 'open'
  readonly outcome?: string
  readonly status: number | undefined
}

export interface Disturbed {
  readonly kind: 'disturbed'
  readonly at: number
  readonly what: string
}

/**
 * An act of an operator. `done`: it was confirmed. `refused`: nothing was changed. `open`: no answer came, so the
 * result is unknown.
 */
export interface Acted {
  readonly kind: 'acted'
  readonly at: number
  /** Each act has its own. */
  readonly reason: string
  readonly result: 'done' | 'refused' | 'open'
}

interface Warned {
  readonly kind: 'warned'
  readonly at: number
  /** The process. */
  readonly by: string
  readonly code: string
  readonly message: string
}

/** A process has begun a call to a provider. */
interface Called {
  readonly kind: 'called'
  readonly at: number
  readonly by: string
  readonly reference: string
}

export type Entry = Asked | Answered | Disturbed | Acted | Warned | Called

export class History {
  readonly entries: Entry[] = []
  readonly #file: WriteStream
  #closed = false

  constructor(path: string) {
    this.#file = createWriteStream(path)
  }

  add(entry: Entry): void {
    // A failed run ends while its callers still receive answers.
    if (this.#closed) return
    this.entries.push(entry)
    this.#file.write(`${JSON.stringify(entry)}\n`)
  }

  close(): Promise<void> {
    this.#closed = true
    return new Promise((resolve) => this.#file.end(resolve))
  }
}
