/**
 * Guard: one guarded route. It finds the operation of a request, hands it to a flow, and turns errors into refusals.
 *
 * It knows no framework and sends nothing. ./node/exchange.ts and ./fetch/exchange.ts call it and send its answer.
 *
 * @module
 */

import { type Engine, engineOf } from '../domain/operation/engine.ts'
import type { RouteCounts } from '../domain/operation/route-counts.ts'
import type { Once } from '../once.ts'
import { type Exchange, type GuardAnswer, type Instead, instead } from './exchange.ts'
import { AtomicFlow } from './flows/atomic.ts'
import { KeylessFlow } from './flows/keyless.ts'
import { LeasedFlow } from './flows/leased.ts'
import { Observer } from './flows/observer.ts'
import type { RouteOptions } from './options.ts'
import { type Policy, readPolicy } from './policy.ts'
import { newRouteAttempt } from './request/attempt.ts'
import { fingerprintOfRequest, tenantOf } from './request/intent.ts'
import { type KeyError, parseKey } from './request/key.ts'
import { type Shares, sharesOf } from './request/share.ts'
import { invalidKeyProblem, problemOrRethrow, tooLargeProblem } from './response/failure.ts'
import { isProblem, type ProblemResponse } from './response/problem.ts'
import { formattedRefusal } from './response/refusal.ts'
import { headerOf } from './response/response.ts'
import { countRefusal, countRequest } from './routes/counts.ts'
import { awaitHook, isPromise } from './routes/hooks.ts'
import { routesOf } from './routes/registry.ts'
import { checkTablesSoon } from './routes/start-check.ts'

export class Guard<Tx, Req> {
  readonly policy: Policy<Req>
  readonly #engine: Engine<Tx>
  readonly #shares: Shares
  readonly #flow: AtomicFlow<Tx, Req> | LeasedFlow<Tx, Req>
  readonly #keyless: KeylessFlow<Tx, Req>
  readonly #observer: Observer<Req> | undefined

  /** @throws {TypeError} An option is wrong, or `once` is not from createOnce. */
  constructor(where: string, once: Once<Tx>, options: RouteOptions<Req>) {
    const engine = engineOf<Tx>(where, once)
    const policy = readPolicy(where, options, engine.reporter)
    this.policy = policy
    this.#engine = engine
    this.#shares = sharesOf(engine)
    this.#flow = policy.run === undefined ? new AtomicFlow(engine, policy) : new LeasedFlow(engine, policy, policy.run)
    this.#keyless = new KeylessFlow(engine, policy)
    this.#observer = policy.observe ? new Observer(engine, policy) : undefined
    routesOf(engine).add(policy.uniqueWithin === 'tenant' ? undefined : policy.operation, policy)
    if (!policy.observe) checkTablesSoon(engine)
  }

  /** Whether requests with this method are guarded at all. */
  guards(method: string): boolean {
    return this.policy.methods.has(method)
  }

  /** Handles one request. Rejects with an error of the handler or of a hook, which the framework has to answer. */
  handle(exchange: Exchange<Tx, Req>): Promise<GuardAnswer> {
    if (!this.guards(exchange.method)) return Promise.resolve({ kind: 'unguarded' })
    const counts = countRequest(this.#engine, this.policy, exchange)
    if (this.#observer !== undefined) return this.#observer.observe(exchange, counts)
    const { request, keyLines } = exchange
    const { key, error } = parseKey(keyLines, this.policy.strictKeys)
    return (key === undefined ? this.#withoutValidKey(exchange, error) : this.#withKey(exchange, key)).then(
      (answer) => this.#countAndFormat(answer, request, counts),
      (thrown: unknown) => this.#refuse(problemOrRethrow(this.#engine, this.policy, request, thrown), request, counts),
    )
  }

  /** Instead of `handle`, for an adapter that has found the body too large before the request was authenticated. */
  refuseTooLarge(exchange: Pick<Exchange<Tx, Req>, 'request' | 'method' | 'template' | 'keyLines'>): Instead {
    const counts = countRequest(this.#engine, this.policy, exchange)
    return this.#refuse(tooLargeProblem(this.policy), exchange.request, counts)
  }

  /** Only promises are awaited, because each await runs the hooks of AsyncLocalStorage. Most values here are ready. */
  async #withKey(exchange: Exchange<Tx, Req>, key: string): Promise<GuardAnswer> {
    const { policy } = this
    const scope = policy.scopeOf(exchange.request)
    const tenant = tenantOf(policy, exchange, isPromise(scope) ? await awaitHook(policy, scope) : scope)

    const reading = exchange.body(policy.bodyBytesMax)
    const body = isPromise(reading) ? await reading : reading
    if (body === 'gone') return { kind: 'gone' }
    if (body === 'too-large') return instead(tooLargeProblem(policy))

    const intent = { tenant, key, fingerprint: fingerprintOfRequest(policy, exchange, body) }
    const making = newRouteAttempt(this.#engine, policy, exchange, intent)
    const { attempt, references } = isPromise(making) ? await making : making

    const share = this.#shares.enter(tenant, policy.inProgressMax, attempt.id)
    try {
      return await this.#flow.answer(exchange, attempt, key, references, body)
    } finally {
      this.#shares.leave(share)
    }
  }

  #withoutValidKey(exchange: Exchange<Tx, Req>, error: KeyError): Promise<GuardAnswer> {
    if (error === 'missing') return this.#keyless.answer(exchange)
    return Promise.resolve(instead(invalidKeyProblem(this.policy, error)))
  }

  #countAndFormat(answer: GuardAnswer, request: Req, counts: RouteCounts): GuardAnswer {
    if (answer.kind !== 'instead') return answer
    const { response } = answer
    if (isProblem(response)) return this.#refuse(response, request, counts)
    if (headerOf(response.headers, this.policy.replayHeader) !== undefined) counts.replayed += 1
    return answer
  }

  #refuse(problem: ProblemResponse, request: Req, counts: RouteCounts): Instead {
    countRefusal(counts, problem.facts.code)
    return formattedRefusal(this.policy, request, problem)
  }
}
