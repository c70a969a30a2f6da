/**
 * Error channel: passes original errors to `onError` of createOnce.
 *
 * The part that runs the application's code calls `failed`. Every warning offers its error too, which covers databases and
 * callbacks. One failure may cause several warnings, so they leave out the errors that a part has passed.
 *
 * @module
 */

import { AsyncLocalStorage } from 'node:async_hooks'
import { chainOf } from './error-details.ts'
import type { WarningFacts } from './logger.ts'
import { callSafely } from './safe-callback.ts'

/** Where an error has happened. Members that do not apply are absent. */
export type ErrorAbout = {
  /** Such as `job-failed`, `consumer-failed` or `route-error`, or the code of another warning. */
  readonly code: string
  readonly operationId?: string
  readonly messageId?: string
  readonly kind?: string
  readonly effect?: string
  /** The consumer, or `listener:NAME`. */
  readonly consumer?: string
  readonly topic?: string
  readonly route?: string
  readonly schedule?: string
  /** Only with `identify`, like `correlationId`. */
  readonly key?: string
  readonly correlationId?: string
}

interface Receiver {
  readonly onError: (error: unknown, about: ErrorAbout) => unknown
  readonly onFailure: (error: unknown) => void
  readonly identifies: boolean
}

/** Thrown texts and numbers that are remembered. A WeakMap cannot hold them. */
const VALUES_MAX = 20
const OF_BROKERS = [
  'relay-broker',
  'consumer-broker',
  'publish-refused',
  'no-queue',
  'relay-quarantined',
  'message-dropped',
]

const inOnError = /* @__PURE__ */ new AsyncLocalStorage<true>()
const originals = /* @__PURE__ */ new WeakMap<object, unknown>()

/** Tags an error of this package that takes the place of the application's. A `cause` would be printed with it. */
export function standingFor<E extends Error>(original: unknown, error: E): E {
  originals.set(error, original)
  return error
}

export function originalOf(error: unknown): unknown {
  return originals.has(error as object) ? originals.get(error as object) : error
}

export class ErrorChannel {
  /** `errorDetails` of createOnce. */
  readonly hasDetails: boolean
  readonly #receiver: Receiver | undefined
  /** The passed errors, each with its last request. */
  readonly #objects = new WeakMap<object, unknown>()
  readonly #values = new Map<unknown, unknown>()

  constructor(hasDetails = false, receiver?: Receiver) {
    this.hasDetails = hasDetails
    this.#receiver = receiver
  }

  get isHeard(): boolean {
    return this.#receiver !== undefined
  }

  /** @param request - Several layers of a route may meet one error, which is passed once for each request. */
  failed(code: string, facts: WarningFacts, request?: unknown): void {
    if (!this.isHeard) return
    const error = originalOf(facts.error)
    if (request !== undefined && this.#passedLike(error).get(error) === request) return
    this.#remember(error, request)
    this.#pass(code, error, facts)
  }

  /** For an error that is another party's fault. Its warning would otherwise pass it. */
  withhold(error: unknown): void {
    if (this.isHeard) this.#remember(originalOf(error))
  }

  /** For an error that is also thrown to the caller. If `onError` is that caller, passing it on would never end. */
  thrown(code: string, facts: WarningFacts): void {
    if (inOnError.getStore() === undefined) this.failed(code, facts)
  }

  warned(code: string, facts: WarningFacts | undefined): void {
    if (!this.isHeard || facts?.error === undefined) return
    // The callback is `onError` itself, or one that it would set off again.
    if (code === 'callback-failed' && inOnError.getStore() !== undefined) return
    const error = originalOf(facts.error)
    if (!chainOf(error).some((one) => this.#passedLike(one).has(one))) this.#pass(code, error, facts)
  }

  /** A broker's client may quote its credentials, so adapters report only text. The warning then stands for the error. */
  said(code: string, message: string): void {
    if (this.isHeard && OF_BROKERS.includes(code)) this.#pass(code, new Error(message), {})
  }

  #remember(error: unknown, request?: unknown): void {
    if (this.#values.size >= VALUES_MAX) this.#values.clear()
    this.#passedLike(error).set(error, request)
  }

  #passedLike(error: unknown): Pick<Map<unknown, unknown>, 'get' | 'has' | 'set'> {
    return Object(error) === error ? (this.#objects as Map<unknown, unknown>) : this.#values
  }

  #pass(code: string, error: unknown, { error: _error, quotes: _quotes, identity, ...ids }: WarningFacts): void {
    const { onError, onFailure, identifies } = this.#receiver as Receiver
    const all = { code, ...ids, ...(identifies && { key: identity?.key, correlationId: identity?.correlationId }) }
    const about = Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined)) as ErrorAbout
    inOnError.run(true, () => callSafely(() => onError(error, about), undefined, onFailure))
  }
}
