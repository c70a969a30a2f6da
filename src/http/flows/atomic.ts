/**
 * Atomic flow: the handler of a route runs in one transaction, which also stores its answer.
 *
 * `settle` opens the transaction, claims the key, calls the work of this file and commits. The handler starts only after
 * the claim, because a chain of middleware cannot be taken back. If replays are likely, a cheaper look-up comes first.
 *
 * @module
 */

import type { Attempt, FoundRecord } from '../../contracts/store/operation/operation-store.ts'
import { ownCodeOf } from '../../domain/operation/call-event.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { isFinished } from '../../domain/operation/is-finished.ts'
import { settle, type TransactionSettings } from '../../domain/operation/retry-loop.ts'
import { Unrecorded } from '../../domain/operation/work-result.ts'
import type { LiveWorkContext } from '../../domain/transaction/context.ts'
import { noteRoute, type WorkInTransaction } from '../../domain/transaction/current-work.ts'
import { isOnceError, OnceError } from '../../shared/errors.ts'
import { type Exchange, type GuardAnswer, instead, type RequestBody, UNRECORDED } from '../exchange.ts'
import { AtomicContext } from '../handler/atomic-context.ts'
import { awaitLateWrites, reportRolledBackWrite, reportUnprotectedWrites } from '../handler/unprotected-writes.ts'
import type { Policy } from '../policy.ts'
import { callerLeft } from '../reports/overload.ts'
import { routeOf } from '../reports/route-name.ts'
import { namesOfRequest } from '../request/serialized-names.ts'
import { endingOfResponse, fateOf } from '../response/commit-decision.ts'
import { lateCallerOf, signOf } from '../response/late-authentication.ts'
import { acceptedResponse } from '../response/problem.ts'
import { replayOf } from '../response/replay.ts'
import { headOf } from '../response/response.ts'
import { recordedHeaders } from '../response/retention-header.ts'
import { leaveSessionUnsaved } from '../response/session-on-replay.ts'
import type { References } from '../routes/operation-url-references.ts'

/** `settle` throws it if no record is stored, so that the key stays free. The caller then gets the handler's own response. */
const RELEASE = new Error('released')

/** A look-up saves a replay two round trips and costs a first request one, so each replay pays for two look-ups. */
const LOOKS_OF_REPLAY = 2
const LOOKS_MAX = 16

interface Run {
  hasStarted: boolean
  /** The handler has responded with a 4xx, and may have counted that in the session. */
  isRefused: boolean
  work: WorkInTransaction | undefined
}

export class AtomicFlow<Tx, Req> {
  readonly #engine: Engine<Tx>
  readonly #policy: Policy<Req>
  readonly #recorded: GuardAnswer
  /** For how many more requests the record is looked up before anything else. */
  #lookFirst = 0

  constructor(engine: Engine<Tx>, policy: Policy<Req>) {
    this.#engine = engine
    this.#policy = policy
    this.#recorded = { kind: 'handler', addedHeaders: recordedHeaders(policy.transaction.retentionMs) }
  }

  /** @param key - The caller's; undefined if the server has made the key. */
  async answer(
    exchange: Exchange<Tx, Req>,
    attempt: Attempt,
    key: string | undefined,
    references: References,
    body: RequestBody | undefined,
  ): Promise<GuardAnswer> {
    if (this.#looksFirst(attempt)) {
      const record = await this.#lookedUp(attempt)
      try {
        if (record !== undefined && isFinished(record))
          return instead(await replayOf(this.#engine, this.#policy, exchange, attempt, record, key))
      } catch (error) {
        this.#engine.repeats.add(attempt.id, 'request', ownCodeOf(error))
        throw error
      }
    }
    const run: Run = { hasStarted: false, isRefused: false, work: undefined }
    try {
      this.#refuseKnownBusy(attempt)
      // An overload may have begun during a look-up.
      this.#policy.warnings.overload.arrives(exchange, this.#engine.store)
      const found = await settle(
        this.#engine,
        attempt,
        this.#workOf(exchange, attempt, key, references, run),
        settingsOf(this.#engine, this.#policy, exchange, body),
      )
      if (found.replayed) this.#addLooks(LOOKS_OF_REPLAY)
      else if (run.work !== undefined) run.work.isFinal = true
      return found.replayed
        ? instead(await replayOf(this.#engine, this.#policy, exchange, attempt, found.record, key))
        : this.#recorded
    } catch (error) {
      // The retry must find the session as this attempt did, such as with its cart.
      if (run.hasStarted && !run.isRefused) leaveSessionUnsaved(exchange.request)
      if (error === RELEASE) return UNRECORDED
      this.#engine.repeats.add(attempt.id, 'request', ownCodeOf(error))
      if (this.#policy.whenInProgress === 'accept' && isOnceError(error, 'OPERATION_IN_PROGRESS')) {
        exchange.call?.failed(error)
        return instead(acceptedResponse(this.#policy, references.of(attempt.id), error))
      }
      if (isOnceError(error, 'IDEMPOTENCY_KEY_REUSED')) await this.#refuseUndecidedForm(attempt)
      throw error
    }
  }

  /**
   * The page for IDEMPOTENCY_KEY_REUSED offers a form's entries under a new key. While the first entries have no record, this
   * reports "in progress" instead: if they were rolled back, a person who goes back could apply the new entries under both keys.
   */
  async #refuseUndecidedForm({ id, partition }: Attempt): Promise<void> {
    if (this.#policy.form === undefined || (await this.#engine.store.operations.lookup(id, partition)) !== undefined)
      return
    throw new OnceError('OPERATION_IN_PROGRESS', 'Other entries with this key are still being processed')
  }

  /**
   * Replays come in groups, after a time-out of many callers. Between such groups the gate alone decides, which saves each
   * first request a look-up.
   */
  #looksFirst({ id }: Attempt): boolean {
    return this.#lookFirst > 0 || this.#engine.inFlight.get(id) !== undefined
  }

  async #lookedUp({ id, partition }: Attempt): Promise<FoundRecord | undefined> {
    const record = await this.#engine.store.operations.lookup(id, partition)
    if (record !== undefined) this.#addLooks(LOOKS_OF_REPLAY)
    else this.#addLooks(-1)
    return record
  }

  #addLooks(count: number): void {
    this.#lookFirst = Math.min(Math.max(this.#lookFirst + count, 0), LOOKS_MAX)
  }

  /** If this process already works on the same request, no connection is needed to know that it is busy. */
  #refuseKnownBusy({ id, fingerprint }: Attempt): void {
    if (this.#policy.whenInProgress === 'wait') return
    const running = this.#engine.inFlight.get(id)
    if (running !== undefined && Buffer.compare(running.payload, fingerprint.value) === 0) {
      throw new OnceError('OPERATION_IN_PROGRESS', 'Another request with this key is still being processed')
    }
  }

  #workOf(
    exchange: Exchange<Tx, Req>,
    { id, scope }: Attempt,
    key: string | undefined,
    references: References,
    run: Run,
  ) {
    return async (context: LiveWorkContext<Tx>) => {
      if (run.hasStarted)
        throw new OnceError(
          'STORE_UNAVAILABLE',
          'The database was lost after the handler had started, so it cannot run again in this request',
        )
      if (exchange.hasLeft?.() === true) throw callerLeft(this.#engine.store)
      run.hasStarted = true
      const name = () => routeOf(this.#policy, exchange)
      run.work = noteRoute(name)
      // A key of the server comes again with the customer's next equal order, so the handler must not pass it on to a provider.
      const route = { engine: this.#engine, policy: this.#policy, exchange, id }
      const handed =
        key === undefined ? new AtomicContext(context, route) : new AtomicContext(context, route, key, id, references)
      // If the caller signs in only after the guard, a replay must go to that caller alone.
      const authenticatedBefore = signOf(exchange.request)
      const produced = await exchange.run(handed, this.#policy.passUnstorable)
      const sender = key === undefined ? undefined : { key, headers: exchange.headers }
      const { status } = headOf(produced)
      const fate = fateOf(status, this.#policy)
      const late = lateCallerOf(this.#policy, exchange, authenticatedBefore, produced, scope)
      const ending = endingOfResponse(produced, id, this.#policy, {
        sender,
        resource: handed.namedResource,
        late,
        fate,
      })
      run.isRefused = status >= 400 && status < 500
      if (fate === 'commit' || fate === 'unstored') {
        reportUnprotectedWrites(this.#engine, this.#policy, name(), handed, status)
        // The writes commit, with the response as their record or without one.
        return ending ?? new Unrecorded(RELEASE)
      }
      // The writes roll back. A final refusal is then stored by a second transaction.
      await awaitLateWrites(status)
      reportRolledBackWrite(this.#engine, name(), context.tx, status)
      if (ending === undefined) throw RELEASE
      return ending
    }
  }
}

/** A store without locks learns from a route's name which of its reads must wait. */
export function settingsOf<Tx, Req>(
  engine: Engine<Tx>,
  policy: Policy<Req>,
  exchange: Exchange<Tx, Req>,
  body: RequestBody | undefined,
): TransactionSettings {
  const names = namesOfRequest(policy, exchange, body)
  const transaction = names === undefined ? policy.transaction : { ...policy.transaction, names }
  if (engine.traits.conflictsAtOnce !== true) return transaction
  let hasLeft: (() => boolean) | undefined
  return { ...transaction, route: routeOf(policy, exchange), watchCaller: () => (hasLeft ??= exchange.watchCaller()) }
}
