/**
 * Reporter: warns about mistakes in the application, once for each cause, and about failures, which it sums up.
 *
 * Warnings go to `onEvent` if that is set, otherwise to the console unless `quiet` is set. A line names the cause and
 * the option, line or command that fixes it, never a payload, a key or a secret.
 *
 * @module
 */

import { isOnceError } from './errors.ts'
import { EventStream } from './events/stream.ts'
import { failureOf, tell } from './listener.ts'
import { Troubles } from './troubles.ts'

/** A mistake or failure that no caller gets as an error, or the end of such a failure (code `recovered`). */
export interface Warning {
  readonly event: 'warning'
  /** @deprecated Use `event`. */
  readonly kind: 'warning'
  /** Stable between majors, for instance `scope-of-nobody`. */
  readonly code: string
  /** One or two sentences: the cause and the fix. */
  readonly message: string
  /** In a summary: how often the failure occurred since its last warning. */
  readonly count?: number
}

export interface ReporterOptions {
  /** Gets each warning instead of the console. */
  readonly onEvent?: ((event: Warning) => unknown) | undefined
  /** true: nothing is written to the console. Default false. */
  readonly quiet?: boolean | undefined
  /** Gets every warning, also with `onEvent` or `quiet`. Default: a stream of its own. */
  readonly events?: EventStream | undefined
}

/** Mistakes of one code that are reported, so that an endless variety of them fills neither the memory nor the log. */
const CAUSES_MAX = 50
/** Characters of a line; an error of a driver may quote a whole statement. */
const LINE_MAX = 1_000
/** Line breaks and control characters could forge lines of a log. */
const CONTROL = /[\p{Cc}\u2028\u2029]+/gu

export class Reporter {
  /** Every part has a reporter, so it also leads to the stream. */
  readonly events: EventStream
  readonly #onEvent: ReporterOptions['onEvent']
  readonly #quiet: boolean
  readonly #shortage: (() => string | undefined) | undefined
  readonly #reported: Map<string, Set<string>> = new Map()
  readonly #troubles: Troubles = new Troubles((code, message, count) => this.#say(code, message, count))
  /** Takes the warnings for which `onEvent` throws. */
  #console: Reporter | undefined
  #silent: Reporter | undefined

  constructor({ onEvent, quiet = false, events }: ReporterOptions = {}, shortage?: () => string | undefined) {
    this.events = events ?? new EventStream()
    this.#shortage = shortage
    this.#onEvent = onEvent
    this.#quiet = quiet
  }

  /**
   * Reports a mistake in the program, unless this cause was reported before.
   *
   * @param about - Distinguishes causes with the same code: a route, a consumer's name. Default: the message.
   */
  report(code: string, message: string, about: string = message): void {
    const causes = this.#reported.get(code) ?? new Set()
    if (causes.has(about) || causes.size >= CAUSES_MAX) return
    this.#reported.set(code, causes.add(about))
    this.#say(code, causes.size < CAUSES_MAX ? message : `${message} (further warnings "${code}" are left out)`)
  }

  /**
   * Reports a failure that may repeat. Call it at every occurrence: repeats are summed up (./troubles.ts).
   *
   * @param about - Distinguishes failures with the same code: a topic, a consumer's name. Never an id.
   * @param afterMs - Stays silent if `recovered` is called within this time.
   */
  trouble(code: string, message: string, about = '', afterMs = 0): void {
    this.#troubles.occurred(code, about, message, afterMs)
  }

  /**
   * Reports `message` if the failure was reported, and returns whether it was. An empty message ends the failure without a
   * line. Without a message it only cancels a delayed report, as `stop` must.
   */
  recovered(code: string, message: string | undefined, about = ''): boolean {
    return this.#troubles.recovered(code, about, message)
  }

  /**
   * Call it before blaming the database for a wait or for `error`. If handlers hold all connections, it reports that in one
   * warning for all parts and returns true.
   */
  blamesHandlers(error?: unknown): boolean {
    const shortage = this.#shortage?.()
    if (shortage === undefined || (error !== undefined && !(isOnceError(error) && error.hint === shortage)))
      return false
    this.trouble('pool-held', `Work waits for a connection of the pool. ${shortage}`)
    return true
  }

  /** Whether warnings go anywhere. */
  get isHeard(): boolean {
    return this.#onEvent !== undefined || !this.#quiet
  }

  /** The reporter for failures that a part also passes to its own `listener`, which then takes the place of the console. */
  unlessHeardBy(listener: unknown): Reporter {
    return listener === undefined || this.#onEvent !== undefined
      ? this
      : (this.#silent ??= new Reporter({ quiet: true, events: this.events }))
  }

  #say(code: string, message: string, count?: number): void {
    if (code !== 'recovered') this.events.tally.warnings.set(code, performance.now())
    this.events.emit(code === 'recovered' ? 'warning.recovered' : 'warning.raised', code, { count: count ?? 1 })
    this.#write(code, message, count)
  }

  #write(code: string, message: string, count?: number): void {
    const warning = { event: 'warning', kind: 'warning', code, message } as const
    if (this.#onEvent === undefined) {
      if (!this.#quiet) print(message)
      return
    }
    tell(this.#onEvent, count === undefined ? warning : { ...warning, count }, (error) => {
      this.#console ??= new Reporter({ quiet: this.#quiet, events: this.events })
      failureOf('onEvent of createOnce', this.#console)(error)
      this.#console.#write(code, message)
    })
  }
}

function print(message: string): void {
  const line = `effectively-once: ${message}`.replaceAll(CONTROL, ' ')
  console.error(line.length > LINE_MAX ? `${line.slice(0, LINE_MAX)}...` : line)
}
