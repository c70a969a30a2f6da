/**
 * Warnings: passes the failures of one route to its `onError`, and has the sentences of its warnings.
 *
 * @module
 */

import { isFailedCall } from '../../domain/effect/suspended.ts'
import { conflictFactsOf } from '../../domain/transaction/contention.ts'
import type { Difference } from '../../fingerprint/difference.ts'
import { isOwnError, withoutData } from '../../shared/error-name.ts'
import { hasReason } from '../../shared/error-subtype.ts'
import { causeOf, wordsOf } from '../../shared/error-text.ts'
import { isOnceError, OnceError } from '../../shared/errors.ts'
import type { WarningFacts } from '../../shared/logger.ts'
import type { Reporter } from '../../shared/reporter.ts'
import { isError } from '../../shared/unknown-values.ts'
import type { RouteOptions } from '../options.ts'
import { callSite } from './call-site.ts'
import { OUTAGE_CODES, type Outage, outageOf } from './outage.ts'
import { Overload } from './overload.ts'
import { type Matched, routeOf } from './route-name.ts'
import { SetupError } from './setup-error.ts'

/** The first bodies of a route, and later one in so many. */
const SAMPLED = 100
/** The caller chooses the names of fields, so only these reach the log. */
const PLAIN_FIELD = /^[\w.[\]-]{1,64}$/

/** A request and its route. Every `Exchange` is one. */
export interface RoutedRequest<Req> extends Matched {
  readonly request: Req
  readonly keyLines?: readonly string[]
}

const ANSWER =
  'Check that every path of the handler sends or returns a response, and that no query or call in it hangs or waits for a lock, ' +
  'as one in outside() does for a row that the handler has locked. ' +
  'If the route is slow on purpose, raise'

const RELIEVE =
  "Raise `max` of the pool (and transactionsMax, if you set it), or move slow calls out of the transaction with mode: 'run' or a job."

const RETRY_RUNS = 'A retry runs the handler again: its writes commit once, but a call outside op.effect is repeated.'
const LOCK_IN_ORDER = 'If this happens often, lock rows in the same order in all handlers.'

const LEFT_OPEN = 'has answered, but a transaction or cursor on the guarded pool is still open'
const END_IT =
  'The guard holds the response until it ends, so end it before the handler answers, not when the response has finished. ' +
  'Middleware that begins a transaction for each request can skip guarded routes.'

export class RouteWarnings<Req> {
  readonly outage: Outage
  readonly overload: Overload = new Overload()
  readonly #reporter: Reporter
  #bodies = 0
  /** For failures that `onError` gets too. */
  readonly #unlessHeard: Reporter
  readonly #onError: ((error: unknown, request: Req) => unknown) | undefined
  readonly #where: string
  readonly #operation: string | undefined
  readonly #place: string | undefined = callSite()

  constructor(where: string, { onError, operation }: RouteOptions<Req>, reporter: Reporter) {
    this.outage = outageOf(reporter)
    this.#reporter = reporter
    this.#unlessHeard = reporter.unlessHeardBy(onError)
    this.#onError = onError
    this.#where = where
    this.#operation = operation
  }

  /** Reports an error that neither the caller nor the framework gets. */
  failed(error: unknown, routed: RoutedRequest<Req>): void {
    this.#callOnError(error, routed)
    if (isFailedCall(error) || (isOnceError(error, 'TOO_BUSY') && this.#blamesOverload(routed))) return
    const route = this.#nameOf(routed)
    const facts = this.#factsOf(routed, error)
    if (hasReason(error, 'conflict')) {
      const { cause: ofDatabase } = error as Error
      const advice = conflictFactsOf(ofDatabase)?.advice
      // A framework may have given the error a status, which says nothing about its cause.
      const words = wordsOf(ofDatabase)?.replace(/^HTTP .*/, '')
      const cause = advice ?? (words || 'a deadlock or a serialization failure')
      const next = advice === undefined ? `${RETRY_RUNS} ${LOCK_IN_ORDER}` : RETRY_RUNS
      this.#unlessHeard.failed(
        'route-conflict',
        `${route} was rolled back and answered 503: ${cause}. ${next}`,
        route,
        facts,
      )
    } else if (isOnceError(error) && OUTAGE_CODES.includes(error.code)) {
      this.outage.failed(error, this.#unlessHeard)
    } else {
      const cause = withoutData(this.#causeOf(error))
      // Limits and commits concern all routes, and the numbers in their messages vary.
      const about =
        isOnceError(error) && error.retryable ? cause.replaceAll(/\d+/g, '') : `${this.#place ?? route} ${cause}`
      this.#unlessHeard.failed(
        isOnceError(error, 'TOO_BUSY') ? 'route-busy' : 'route-error',
        `${route}: ${cause}`,
        about,
        facts,
      )
    }
  }

  /** Passes an error to `onError` of createOnce, even if the framework gets it too. */
  met(error: unknown, routed: RoutedRequest<Req>): void {
    const { errors } = this.#reporter.events
    if (errors.isHeard && !isFailedCall(error))
      errors.failed('route-error', this.#factsOf(routed, error), routed.request)
  }

  /** Whether createOnce has an `onError`. */
  get isTracked(): boolean {
    return this.#reporter.events.errors.isHeard
  }

  /** Reports a further error of a request whose cause `onError` has got already. */
  alsoFailed(part: string, error: unknown, matched: Matched): void {
    const cause = `${part} failed too: ${causeOf(error)}`
    this.#reporter.failed('route-error', `${this.#nameOf(matched)}: ${cause}. Catch and log the error there.`, cause, {
      error,
    })
  }

  timedOut(cause: OnceError, timeoutMs: number, routed: RoutedRequest<Req>): void {
    const route = this.#nameOf(routed)
    const [state, hint] = hasReason(cause.cause, 'leftOpen')
      ? [`${LEFT_OPEN} after`, END_IT]
      : ['did not answer within', `${ANSWER} timeoutMs.`]
    const message = `The handler of ${route} ${state} ${timeoutMs} ms (timeoutMs), so the caller got 503.`
    this.#callOnError(new OnceError('TOO_BUSY', message, { cause, hint }), routed)
    this.#unlessHeard.failed('route-timed-out', `${message} ${hint}`, route, this.#factsOf(routed))
  }

  overdue(matched: Matched, afterMs: number): void {
    this.#noResponse(matched, `has not answered after ${afterMs} ms. ${ANSWER} warnAfterMs.`)
  }

  holdsStream(matched: Matched): void {
    const route = this.#nameOf(matched)
    const cause = 'answers with a stream, whose bytes wait for the end of its transaction'
    this.#reporter.report('stream-held', `${route} ${cause}. Set mode: 'run' to send them at once.`, route)
  }

  leftOpen(matched: Matched): void {
    this.#noResponse(matched, `${LEFT_OPEN}. ${END_IT}`)
  }

  stalled(matched: Matched): void {
    if (this.#blamesOverload(matched) || this.#reporter.blamesHandlers()) return
    const cause = 'is still waiting for an answer of the database'
    const next = 'Check that the server answers, that no lock blocks it, and that the pool has free connections.'
    this.#reporter.failed('routes-stalled', `${this.#nameOf(matched)} ${cause}. ${next}`)
  }

  /** @param fix - How a handler answers in this framework. */
  returnedNothing(matched: Matched, fix: string): void {
    this.#noResponse(matched, `ended without a response. ${fix} on every path.`)
  }

  /** The framework gets the error. Only a TypeError is a mistake, because `scope` may throw to refuse a caller. */
  scopeThrew(error: unknown, matched: Matched): void {
    if (!(error instanceof TypeError)) return
    const cause = `scope threw ${causeOf(error)}`
    const next = 'If it reads the signed-in user, put authentication before the guard.'
    this.#reporter.report('middleware-order', `${this.#nameOf(matched)}: ${cause}. ${next}`, cause)
  }

  statusLacksTenant(matched: Matched): void {
    const cause = 'answered 404, because scope returned no tenant'
    this.#reporter.report('middleware-order', `${this.#nameOf(matched)} ${cause}. Put authentication before it.`)
  }

  authenticatesLate(matched: Matched, cause: string): void {
    const next = 'Put authentication before the guard, or check replays with authorizeReplay.'
    this.#reporter.report('middleware-order', `${this.#nameOf(matched)} ${cause}. ${next}`, this.#place)
  }

  keyReused(matched: Matched, { text }: Difference): void {
    const route = this.#nameOf(matched)
    const next =
      'If only the delivery changes a member, name it in ignoreMembers; otherwise the caller must send a new key'
    this.#reporter.failed(
      'key-reused',
      `${route} refused a key that was used with another request. ${text}. ${next}`,
      route,
    )
  }

  comesAfterHandler(matched: Matched): void {
    const cause = 'is not protected, because its handler comes before the guard'
    this.#reporter.report(
      'not-guarded',
      `${this.#nameOf(matched)} ${cause}. Put the guard before the handler.`,
      this.#place,
    )
  }

  roundsKey(matched: Matched, field: string): void {
    const route = this.#nameOf(matched)
    const message = `${route} refused a key, because a body parser has rounded the integer in "${field}". Put the guard before that parser`
    this.#reporter.report('middleware-order', message, `${route} ${field}`)
  }

  formLacksKey(matched: Matched, field: string): void {
    const route = this.#nameOf(matched)
    const next = `Put <input type="hidden" name="${field}"> with a new random UUID into the form, each time it is rendered.`
    this.#reporter.report('form-without-key', `${route} refused a form without a key. ${next}`, route)
  }

  /** Searching each JSON body for secrets would slow down every route. A route's requests have the same fields. */
  samplesBody(): boolean {
    this.#bodies += 1
    return this.#bodies <= SAMPLED || this.#bodies % SAMPLED === 0
  }

  hashesSecret(matched: Matched, field: string): void {
    const route = this.#nameOf(matched)
    const where = PLAIN_FIELD.test(field) ? ` in the field "${field}"` : ''
    const cause = `got a request with a password or card data${where}. A reader of the table can test guesses against its stored hash`
    const next = 'Give createOnce the option secrets, or name the field in ignoreMembers.'
    this.#reporter.report('form-secret-hashed', `${route} ${cause}. ${next}`, route)
  }

  /** Waits, refusals and dropped requests of an overloaded route share this one warning. */
  #blamesOverload(matched: Matched): boolean {
    const { capacity } = this.overload
    if (capacity === undefined) return false
    const route = this.#nameOf(matched)
    const rate = Number(capacity.perSecond.toPrecision(2))
    const cause = `is overloaded: its capacity in this process is about ${rate} requests a second, with ${capacity.transactions} transactions at once`
    this.#reporter.failed('route-busy', `${route} ${cause}. ${RELIEVE}`, route, { route: this.routeOf(matched) })
    return true
  }

  #noResponse(matched: Matched, text: string): void {
    const route = this.#nameOf(matched)
    this.#reporter.failed('no-response', `The handler of ${route} ${text}`, route)
  }

  /** An `onError` that throws or rejects must not fail the request or crash the process. */
  #callOnError(error: unknown, routed: RoutedRequest<Req>): void {
    this.met(error, routed)
    const failed = (own: unknown): void => this.alsoFailed('the onError callback', own, routed)
    try {
      const answer = this.#onError?.call(undefined, error, routed.request)
      if (answer instanceof Promise) answer.catch(failed)
    } catch (own) {
      failed(own)
    }
  }

  #causeOf(error: unknown): string {
    // A getter or `toJSON` of the application may have thrown the TypeError that a SetupError repeats.
    if (error instanceof SetupError && isError(error.cause) && !isOwnError(error.cause))
      return this.#causeOf(error.cause)
    if (error instanceof SetupError) return error.message.replace(`${this.#where}: `, '')
    if (!isOnceError(error)) return `${causeOf(error)}. The route's option onError gets the whole error.`
    const words = wordsOf(error.cause)
    return words === undefined || error.message.includes(words) ? error.message : `${error.message} Cause: ${words}`
  }

  #factsOf(request: RoutedRequest<Req>, error?: unknown): WarningFacts {
    return { route: this.routeOf(request), error, identity: { key: request.keyLines?.[0] } }
  }

  routeOf(matched: Matched): string {
    return routeOf({ operation: this.#operation }, matched)
  }

  /** For example `POST /orders (idempotency at src/app.ts:12)`. */
  #nameOf(matched: Matched): string {
    const route = this.routeOf(matched)
    return this.#place === undefined ? route : `${route} (${this.#where} at ${this.#place})`
  }
}
