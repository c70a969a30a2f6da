/**
 * The counts, events and warnings of one guarded request. Nothing here changes its response.
 *
 * @module
 */

import { EffectRefused } from '../domain/effect/refused-error.ts'
import type { Call } from '../domain/operation/call-event.ts'
import type { Engine } from '../domain/operation/engine.ts'
import type { RouteCounts } from '../domain/operation/route-counts.ts'
import { during } from '../shared/events/activity-span.ts'
import type { Exchange, GuardAnswer } from './exchange.ts'
import { wantsPage } from './form/refusal.ts'
import type { Policy } from './policy.ts'
import type { KeyOfRequest } from './request/read-key.ts'
import { isConsequence } from './response/detect-database-failures.ts'
import { type ProblemResponse } from './response/problem.ts'
import { headerOf, headOf, isStream } from './response/response.ts'
import { beginRequest, endRequest } from './routes/events.ts'
import { countRefusal, countRequest } from './routes/key-adoption-counts.ts'

/** A request before its body is read. */
export type RequestHead<Req> = Pick<
  Exchange<unknown, Req>,
  'request' | 'method' | 'template' | 'headers' | 'keyLines' | 'watch'
>

export class RequestReport<Req> {
  readonly #engine: Engine<unknown>
  readonly #policy: Policy<Req>
  readonly #head: RequestHead<Req>
  /** The event and span of the request. Set if the application has subscribed to events. */
  readonly #call: Call<'route'> | undefined
  /** The counts of the route, once the request is counted in them. */
  #counts: RouteCounts | undefined

  constructor(engine: Engine<unknown>, policy: Policy<Req>, head: RequestHead<Req>) {
    const { events } = engine.reporter
    this.#engine = engine
    this.#policy = policy
    this.#head = head
    this.#call = events.isHeard && !policy.observe ? beginRequest(events, policy, head) : undefined
  }

  /** Runs `respond` in the span of the request, and reports its end as an event. */
  async during(exchange: Exchange<unknown, Req>, respond: () => Promise<GuardAnswer>): Promise<GuardAnswer> {
    const call = this.#call
    if (call === undefined) return await respond()
    exchange.call = call
    try {
      const answer = await during(call, respond)
      endRequest(call, this.#policy, exchange, answer)
      return answer
    } catch (error) {
      call.failed(error)
      throw error
    }
  }

  arrived(hasKey: boolean): RouteCounts {
    return (this.#counts ??= countRequest(this.#engine, this.#policy, this.#head, hasKey))
  }

  /** The flow has ended without an error of its own. Passes an error that the framework has turned into a 5xx to `onError`. */
  ran(exchange: Exchange<unknown, Req>, answer: GuardAnswer): void {
    exchange.watch?.end()
    const { warnings } = this.#policy
    // With `gate: 'first-statement'` the handler of a duplicate starts and fails, which is no fault of the application.
    if (!warnings.isTracked || (answer.kind === 'instead' && answer.response.status < 500)) return
    const error = exchange.uncaught?.()
    if (error === undefined || error instanceof EffectRefused) return
    const produced = exchange.produced?.()
    if (produced === undefined || headOf(produced).status >= 500) warnings.met(error, exchange)
  }

  failed(error: unknown): void {
    // A request whose body could not be read is not counted yet. Its key may be in that body.
    this.arrived(true)
    this.#head.watch?.end()
    this.#call?.failed(error)
  }

  refused({ facts }: ProblemResponse, sent?: KeyOfRequest): void {
    countRefusal(this.arrived(true), facts.code)
    this.#call?.refused(facts.code)
    const { keyField, required, warnings } = this.#policy
    if (sent?.error === 'missing' && keyField !== undefined && required && wantsPage(this.#policy, this.#head))
      warnings.formLacksKey(this.#head, keyField)
  }

  /** The caller gets the handler's response, or its replay. */
  served(exchange: Exchange<unknown, Req>, answer: GuardAnswer): void {
    const { warnings, replayHeader, scope, authorizeReplay, run } = this.#policy
    if (answer.kind === 'instead') {
      if (headerOf(answer.response.headers, replayHeader) !== undefined) this.arrived(true).replayed += 1
      if (answer.response.status < 500) return warnings.outage.served(false)
    }
    const produced = exchange.produced?.()
    if (produced === undefined) return
    const { status, headers } = headOf(produced)
    if (produced.kind === 'whole' && run === undefined && isStream(headers)) warnings.holdsStream(exchange)
    if (status === 401 && typeof scope === 'function' && authorizeReplay === undefined)
      warnings.authenticatesLate(exchange, 'answered 401 after the guard. A replay skips that check')
    warnings.outage.served(status < 400)
    if (status < 500) warnings.overload.served(exchange, this.#engine.store)
  }
}

/** Reports an error of the handler, unless it only follows from a failure that the guard has reported itself. */
export function reportHandlerError<Req>(
  engine: Engine<unknown>,
  { warnings, transaction }: Policy<Req>,
  exchange: Exchange<unknown, Req>,
  answer: GuardAnswer,
  error: unknown,
): void {
  if (answer.kind !== 'instead') return warnings.failed(error, exchange)
  const { response, isRefusal = false } = answer
  // With `mode: 'run'` the guard sends the handler's own 5xx, to add Retry-After.
  if (response.status >= 500 && !isRefusal) return warnings.failed(error, exchange)
  if (isConsequence(engine, error) || error instanceof EffectRefused) return
  if (response.status >= 500) warnings.alsoFailed('the handler', error, exchange)
  // Without `gate: 'first-statement'` a duplicate never starts its handler, so this error is the application's.
  else if (transaction.eager) warnings.failed(error, exchange)
}
