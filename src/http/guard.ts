/**
 * Guard: one guarded route. It finds the operation of a request, hands it to a flow, and turns errors into refusals.
 *
 * Reading order of one POST with a key: this file, ./request/intent.ts (tenant and fingerprint), ./flows/atomic.ts (the transaction),
 * ./response/outcome.ts (what the handler's answer means), ./response/replay.ts (what a repeat gets).
 *
 * @module
 */

import type { Attempt } from '../contracts/store/operation.ts'
import { type Engine, engineOf } from '../domain/operation/engine.ts'
import { newAttempt } from '../domain/operation/operation.ts'
import type { RouteCounts } from '../domain/operation/route-counts.ts'
import { refuseNesting } from '../domain/transaction/running.ts'
import type { Once } from '../once.ts'
import { isOnceError, OnceError } from '../shared/errors.ts'
import { type Answer, type Exchange, type Instead, instead } from './exchange.ts'
import { AtomicFlow } from './flows/atomic.ts'
import { LeasedFlow } from './flows/leased.ts'
import { Observer } from './flows/observer.ts'
import type { RouteOptions } from './options.ts'
import { type Policy, readPolicy } from './policy.ts'
import { doubleSubmitIntent, doubleSubmitPolicy } from './request/double-submit.ts'
import { asSetupError, fingerprintOf, type Intent, operationOf, tenantIfAny, tenantOf } from './request/intent.ts'
import { parseKey } from './request/key.ts'
import { type Shares, sharesOf } from './request/share.ts'
import { isProblem, type ProblemResponse, plainProblem, problemOf, unresolvedWithoutKey } from './response/problem.ts'
import { refusalOf } from './response/refusal.ts'
import { inTime } from './response/replay.ts'
import { headerOf } from './response/response.ts'
import { countRefusal, countRequest } from './routes/counts.ts'
import type { RouteName } from './routes/names.ts'
import type { References } from './routes/references.ts'
import { type Routes, routesOf } from './routes/registry.ts'
import { SetupError } from './routes/setup-error.ts'
import { checkTablesSoon } from './routes/start-check.ts'

export class Guard<Tx, Req> {
  readonly policy: Policy<Req>
  readonly #engine: Engine<Tx>
  readonly #shares: Shares
  readonly #routes: Routes<Tx>
  readonly #atomic: AtomicFlow<Tx, Req>
  readonly #keyedFlow: AtomicFlow<Tx, Req> | LeasedFlow<Tx, Req>
  readonly #doubleSubmits: AtomicFlow<Tx, Req> | undefined
  readonly #observer: Observer<Req> | undefined

  /** @throws {TypeError} An option is wrong, or `once` is not from createOnce. */
  constructor(where: string, once: Once<Tx>, options: RouteOptions<Req>) {
    const engine = engineOf<Tx>(where, once)
    const policy = readPolicy(where, options, engine.reporter)
    const { run, doubleSubmitMs } = policy
    this.policy = policy
    this.#engine = engine
    this.#shares = sharesOf(engine)
    this.#routes = routesOf(engine)
    this.#atomic = new AtomicFlow(engine, policy)
    this.#keyedFlow = run === undefined ? this.#atomic : new LeasedFlow(engine, policy, run)
    this.#doubleSubmits =
      doubleSubmitMs === undefined ? undefined : new AtomicFlow(engine, doubleSubmitPolicy(policy, doubleSubmitMs))
    this.#observer = policy.observe ? new Observer(engine, policy) : undefined
    this.#routes.add(policy.uniqueWithin === 'tenant' ? undefined : policy.operation, policy)
    if (!policy.observe) checkTablesSoon(engine)
  }

  /** Whether requests with this method are guarded at all. */
  guards(method: string): boolean {
    return this.policy.methods.has(method)
  }

  /** Handles one request. Rejects with an error of the handler or of a hook, which is the framework's to answer. */
  handle(exchange: Exchange<Tx, Req>): Promise<Answer> {
    if (!this.guards(exchange.method)) return Promise.resolve({ kind: 'unguarded' })
    const counts = countRequest(this.#engine, this.policy, exchange)
    if (this.#observer !== undefined) return this.#observer.observe(exchange, counts)
    return this.#answer(exchange).then(
      (answer) => this.#finished(answer, exchange.request, counts),
      (error: unknown) => this.#refuse(this.#problemOf(error, exchange.request), exchange.request, counts),
    )
  }

  /** Instead of `handle`, for an adapter that has found the body too large before the request was authenticated. */
  refuseTooLarge(exchange: Pick<Exchange<Tx, Req>, 'request' | 'method' | 'template' | 'keyLines'>): Instead {
    return this.#refuse(this.#tooLarge(), exchange.request, countRequest(this.#engine, this.policy, exchange))
  }

  async #answer(exchange: Exchange<Tx, Req>): Promise<Answer> {
    const { policy } = this
    const { key, error } = parseKey(exchange.keyLines, policy.strictKeys)
    if (error === 'missing') {
      if (!policy.required) return await this.#withoutKey(exchange)
      throw new OnceError('IDEMPOTENCY_KEY_MISSING', 'The header Idempotency-Key is missing')
    }
    if (key === undefined) return instead(this.#invalidKey(error))
    // Only promises are awaited: with AsyncLocalStorage in use each await runs hooks.
    const given = policy.scopeOf(exchange.request)
    const tenant = tenantOf(policy, exchange, isPromise(given) ? await inTime(policy, given) : given)
    const read = exchange.body(policy.bodyBytesMax)
    const body = isPromise(read) ? await read : read
    if (body === 'gone') return { kind: 'gone' }
    if (body === 'too-large') return instead(this.#tooLarge())
    const intent = { tenant, key, fingerprint: fingerprintOf(policy, exchange, body) }
    return await this.#operate(exchange, intent, (attempt, references) =>
      this.#keyedFlow.answer(exchange, attempt, key, references),
    )
  }

  /** The caller was served before the route had a guard, so a missing tenant or a body that cannot be compared refuses nothing. */
  async #withoutKey(exchange: Exchange<Tx, Req>): Promise<Answer> {
    const tenant = await tenantIfAny(this.policy, exchange)
    const flow = this.#doubleSubmits
    if (flow !== undefined) {
      const intent = await doubleSubmitIntent(this.#engine, this.policy, exchange, tenant)
      if (intent === 'gone') return { kind: 'gone' }
      if (intent !== undefined) {
        return await this.#operate(exchange, intent, (attempt, references) =>
          flow.answer(exchange, attempt, undefined, references),
        )
      }
    }
    // The body has to arrive before the transaction opens, or a few slow callers would hold all connections.
    const body = await exchange.peekBody(this.policy.bodyBytesMax).catch(() => undefined)
    if (body === 'gone') return { kind: 'gone' }
    const share = shareName(tenant ?? [''])
    this.#shares.enter(share, this.policy.inProgressMax)
    try {
      return await this.#atomic.answerUnrecorded(exchange)
    } catch (error) {
      if (!isOnceError(error, 'COMMIT_UNRESOLVED')) throw error
      this.policy.onError(error, exchange.request)
      return instead(unresolvedWithoutKey(this.policy.problems))
    } finally {
      this.#shares.leave(share)
    }
  }

  /** Runs `flow` on the operation of the intent, within the tenant's share of this process. */
  async #operate(
    exchange: Exchange<Tx, Req>,
    intent: Intent,
    flow: (attempt: Attempt, references: References) => Promise<Answer>,
  ): Promise<Answer> {
    // Inside its own work a second guard would find the operation busy, and that answer would be stored.
    refuseNesting()
    const named = this.#nameOf(exchange)
    const route = isPromise(named) ? await named : named
    const known = this.#routes.references()
    const references = isPromise(known) ? await known : known
    const former =
      route === undefined || route.former.length === 0 ? undefined : await this.#formerAttempt(intent, route)
    const attempt = former ?? this.#attemptOf(intent, route?.name)
    if (this.#engine.inFlight.get(attempt.id) !== undefined) return await flow(attempt, references)
    const share = shareName(intent.tenant)
    this.#shares.enter(share, this.policy.inProgressMax)
    try {
      return await flow(attempt, references)
    } finally {
      this.#shares.leave(share)
    }
  }

  /** undefined: the route is not a part of the scope. */
  #nameOf(exchange: Exchange<Tx, Req>): RouteName | Promise<RouteName> | undefined {
    if (this.policy.uniqueWithin === 'tenant') return undefined
    const operation = operationOf(this.policy, exchange)
    this.#routes.add(operation, this.policy)
    return this.#routes.names.of(operation)
  }

  /** The attempt under the name that has a record of this key, if there is one. */
  async #formerAttempt(intent: Intent, { name, former }: RouteName): Promise<Attempt | undefined> {
    const attempts = [name, ...former].map((one) => this.#attemptOf(intent, one))
    const records = await Promise.all(attempts.map(({ id }) => this.#engine.store.operations.lookup(id)))
    return attempts.find((_, at) => records[at] !== undefined)
  }

  #attemptOf({ tenant, key, fingerprint }: Intent, route: string | undefined): Attempt {
    const scope = route === undefined ? tenant : [...tenant, route]
    try {
      return newAttempt({ scope, key, fingerprint }, this.#engine.reporter)
    } catch (error) {
      throw asSetupError(this.policy.where, error)
    }
  }

  /** Counts the answer, and gives a refusal the application's format. */
  #finished(answer: Answer, request: Req, counts: RouteCounts): Answer {
    if (answer.kind !== 'instead') return answer
    const { response } = answer
    if (isProblem(response)) return this.#refuse(response, request, counts)
    if (headerOf(response.headers, this.policy.replayHeader) !== undefined) counts.replayed += 1
    return answer
  }

  #refuse(problem: ProblemResponse, request: Req, counts: RouteCounts): Instead {
    countRefusal(counts, problem.facts.code)
    return refusalOf(this.policy, request, problem)
  }

  /** Throws an error again that is not ours. */
  #problemOf(thrown: unknown, request: Req): ProblemResponse {
    const { onError, problems, mismatchStatus } = this.policy
    if (thrown instanceof SetupError) {
      onError(thrown, request)
      return plainProblem(problems, 500, 'Internal Server Error', 'The request was not processed.')
    }
    const error = this.#engine.store.operations.failureOf(thrown) === 'retry' ? conflicted(thrown) : thrown
    if (!isOnceError(error)) throw error
    // A missing secret is right for the time of a deploy, and for ever after a key was removed too early.
    if (error.status === null || error.status === 500 || error.code === 'SECRET_MISSING') onError(error, request)
    return problemOf(error, problems, { status: error.code === 'IDEMPOTENCY_KEY_REUSED' ? mismatchStatus : undefined })
  }

  /** The rest of the body is not read, so the connection cannot be used again. */
  #tooLarge(): ProblemResponse {
    const { problems, bodyBytesMax } = this.policy
    const response = plainProblem(problems, 413, 'Content Too Large', `The body has more than ${bodyBytesMax} bytes.`)
    return { ...response, headers: [...response.headers, ['connection', 'close']] }
  }

  #invalidKey(reason: string): ProblemResponse {
    const error = new OnceError('IDEMPOTENCY_KEY_INVALID', 'The header Idempotency-Key is invalid')
    return problemOf(error, this.policy.problems, { members: { reason: reason.replaceAll('_', '-') } })
  }
}

function isPromise<T>(value: T | Promise<T>): value is Promise<T> {
  return typeof value === 'object' && value !== null && 'then' in value
}

function shareName(tenant: readonly string[]): string {
  return tenant.length === 1 ? (tenant[0] ?? '') : JSON.stringify(tenant)
}

/** The store has rolled the work back, whatever the handler has answered. */
function conflicted(cause: unknown): OnceError {
  return new OnceError(
    'STORE_UNAVAILABLE',
    'The transaction was rolled back by a deadlock or a serialization failure',
    { cause },
  )
}
