/**
 * Reporter: warns about mistakes in the application, once for each cause.
 *
 * Warnings go to `onEvent` if that is set, otherwise to the console unless `quiet` is set. A line names the cause and
 * the option, line or command that fixes it, never a payload, a key or a secret.
 *
 * @module
 */

import { tell } from './listener.ts'

/** A mistake of set-up or use that no error can show, because the call itself went well. */
export interface Warning {
  readonly event: 'warning'
  /** @deprecated Use `event`. */
  readonly kind: 'warning'
  /** Stable between majors, for instance `scope-of-nobody`. */
  readonly code: string
  /** One or two sentences: the cause and the fix. */
  readonly message: string
}

export interface ReporterOptions {
  /** Gets each warning instead of the console. */
  readonly onEvent?: ((event: Warning) => unknown) | undefined
  /** true: nothing is written to the console. Default false. */
  readonly quiet?: boolean | undefined
}

/** Causes that are remembered, so that an endless variety of them neither fills the memory nor the log. */
const CAUSES_MAX = 1_000
/** Characters of a line; an error of a driver may quote a whole statement. */
const LINE_MAX = 1_000
/** Line breaks and control characters could forge lines of a log. */
const CONTROL = /[\p{Cc}\u2028\u2029]+/gu

export class Reporter {
  readonly #onEvent: ReporterOptions['onEvent']
  readonly #quiet: boolean
  readonly #reported: Set<string> = new Set()

  constructor({ onEvent, quiet = false }: ReporterOptions = {}) {
    this.#onEvent = onEvent
    this.#quiet = quiet
  }

  /**
   * Reports `message`, unless this cause was reported before.
   *
   * @param about - Distinguishes causes with the same code: a route, a consumer's name. Default: the message.
   */
  report(code: string, message: string, about: string = message): void {
    const cause = `${code} ${about}`
    if (this.#reported.has(cause) || this.#reported.size >= CAUSES_MAX) return
    this.#reported.add(cause)
    if (this.#onEvent !== undefined) tell(this.#onEvent, { event: 'warning', kind: 'warning', code, message })
    else if (!this.#quiet) print(message)
  }
}

function print(message: string): void {
  const line = `effectively-once: ${message}`.replaceAll(CONTROL, ' ')
  console.error(line.length > LINE_MAX ? `${line.slice(0, LINE_MAX)}...` : line)
}
