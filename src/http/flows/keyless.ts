/**
 * Keyless flow: a request without an `Idempotency-Key`. It is refused, or protected against a double submit, or run in a
 * transaction that leaves no record.
 *
 * Such a caller was served before the route had a guard. So it is not refused for a missing tenant, or for a body that
 * cannot be compared.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import { runKeyless } from '../../domain/operation/keyless-transaction.ts'
import type { LiveWorkContext } from '../../domain/transaction/context.ts'
import { noteRoute, type WorkInTransaction } from '../../domain/transaction/current-work.ts'
import { isOnceError, OnceError } from '../../shared/errors.ts'
import { type Exchange, GONE, type GuardAnswer, instead, type RequestBody, UNRECORDED } from '../exchange.ts'
import { AtomicContext } from '../handler/atomic-context.ts'
import { awaitLateWrites, reportRolledBackWrite, reportUnprotectedWrites } from '../handler/unprotected-writes.ts'
import type { Policy } from '../policy.ts'
import { callerLeft } from '../reports/overload.ts'
import { routeOf } from '../reports/route-name.ts'
import type { SlowRequests } from '../reports/slow-requests.ts'
import { type DoubleSubmit, doubleSubmitIntent, doubleSubmitPolicy } from '../request/double-submit.ts'
import { tenantIfAny } from '../request/operation-identity.ts'
import { partitionOf } from '../request/store-partition.ts'
import { type TenantLimit, tenantLimitOf } from '../request/tenant-limit.ts'
import { fateOf } from '../response/commit-decision.ts'
import { tooLargeProblem } from '../response/error-to-problem.ts'
import { unresolvedWithoutKey } from '../response/problem.ts'
import { headOf } from '../response/response.ts'
import { AtomicFlow, settingsOf } from './atomic.ts'
import { newRouteAttempt, refuseGuardInWork } from './create-attempt.ts'

export class KeylessFlow<Tx, Req> {
  readonly #engine: Engine<Tx>
  readonly #policy: Policy<Req>
  readonly #slowRequests: SlowRequests<Tx, Req>
  readonly #tenantLimit: TenantLimit
  readonly #doubleSubmits: AtomicFlow<Tx, Req> | undefined

  constructor(engine: Engine<Tx>, policy: Policy<Req>, slowRequests: SlowRequests<Tx, Req>) {
    const { doubleSubmitMs } = policy
    this.#engine = engine
    this.#policy = policy
    this.#slowRequests = slowRequests
    this.#tenantLimit = tenantLimitOf(engine)
    this.#doubleSubmits =
      doubleSubmitMs === undefined ? undefined : new AtomicFlow(engine, doubleSubmitPolicy(policy, doubleSubmitMs))
  }

  async answer(exchange: Exchange<Tx, Req>): Promise<GuardAnswer> {
    const policy = this.#policy
    if (policy.required) throw new OnceError('IDEMPOTENCY_KEY_MISSING', 'The request has no key')
    refuseGuardInWork()
    const tenant = await tenantIfAny(policy, exchange)
    if (this.#doubleSubmits !== undefined) {
      const intent = await doubleSubmitIntent(this.#engine, policy, exchange, tenant)
      if (intent === 'gone') return GONE
      if (intent !== undefined) return await this.#runRecorded(this.#doubleSubmits, exchange, intent)
    }
    // The body has to arrive before the transaction opens, or a few slow callers would hold all connections.
    const body = await exchange.peekBody(policy.bodyBytesMax).catch(() => undefined)
    if (body === 'gone') return GONE
    // Otherwise a caller could pad its body to hide the names in it.
    if (body === 'too-large' && policy.serializeBy !== undefined) return instead(tooLargeProblem(policy))
    const read = body === 'too-large' ? undefined : body
    const partition = partitionOf(policy, exchange, read)
    this.#slowRequests.awaitsDatabase(exchange)
    try {
      return await this.#tenantLimit.within(tenant ?? [''], policy.inProgressMax, undefined, () =>
        this.#runUnrecorded(exchange, partition, read),
      )
    } catch (error) {
      if (!isOnceError(error, 'COMMIT_UNRESOLVED')) throw error
      const hint = 'A retry would run again, so check whether the request took effect.'
      const message = 'The database did not confirm the commit of a request without a key'
      policy.warnings.failed(new OnceError('COMMIT_UNRESOLVED', message, { cause: error, hint }), exchange)
      return instead(unresolvedWithoutKey(policy.problems))
    }
  }

  async #runRecorded(
    flow: AtomicFlow<Tx, Req>,
    exchange: Exchange<Tx, Req>,
    intent: DoubleSubmit,
  ): Promise<GuardAnswer> {
    this.#slowRequests.awaitsDatabase(exchange)
    const { attempt, references } = await newRouteAttempt(this.#engine, this.#policy, exchange, intent)
    exchange.call?.about(attempt, undefined)
    return await this.#tenantLimit.within(intent.tenant, this.#policy.inProgressMax, attempt.id, () =>
      flow.answer(exchange, attempt, undefined, references, intent.body),
    )
  }

  async #runUnrecorded(
    exchange: Exchange<Tx, Req>,
    partition: string | undefined,
    body: RequestBody | undefined,
  ): Promise<GuardAnswer> {
    const name = () => routeOf(this.#policy, exchange)
    let refused: WorkInTransaction | undefined
    const work = async (context: LiveWorkContext<Tx>) => {
      if (exchange.hasLeft?.() === true) throw callerLeft(this.#engine.store)
      const own = noteRoute(name)
      const handed = new AtomicContext(context, { engine: this.#engine, policy: this.#policy, exchange })
      // Nothing is stored, so the response may have any size and form.
      const { status } = headOf(await exchange.run(handed, true))
      const fate = fateOf(status, this.#policy)
      if (fate === 'commit' || fate === 'unstored') {
        reportUnprotectedWrites(this.#engine, this.#policy, name(), handed, status)
        return true
      }
      await awaitLateWrites(status)
      reportRolledBackWrite(this.#engine, name(), context.tx, status)
      if (fate === 'reject') refused = own
      return false
    }
    await runKeyless(this.#engine, work, settingsOf(this.#engine, this.#policy, exchange, body), partition)
    // A client does not retry such a status.
    if (refused !== undefined) refused.isFinal = true
    return UNRECORDED
  }
}
