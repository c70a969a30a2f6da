/**
 * Op: the argument of a leased handler. Every act is a step: named, stored, and done once however often the handler is
 * started again.
 *
 * @module
 */

import type { StepRecord } from '../../../contracts/store/job.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { isOnceError, OnceError } from '../../../shared/errors.ts'
import { handled } from '../../../shared/forgotten.ts'
import { EffectRefused } from '../../effect/failure.ts'
import type { Delivery, EffectOptions } from '../../effect/options.ts'
import { performEffect } from '../../effect/perform.ts'
import { type EffectPort, readAgain, writeStep } from '../../effect/record.ts'
import { effectSettings } from '../../effect/settings.ts'
import type { HeldLease } from '../../lease/lease.ts'
import { decodeOutcome, encodeOutcome, OUTCOME_VERSION } from '../../operation/outcome.ts'
import { checkedResource, RESOURCE_STEP } from '../../operation/resource.ts'
import type { Storable } from '../../operation/storable.ts'
import type { WorkContext } from '../../transaction/context.ts'
import { handlerKey } from '../../transaction/downstream-key.ts'
import { refuseNestedStep, runStep } from '../../transaction/running.ts'
import type { Watch } from '../../transaction/watch.ts'
import type { OwnerEngine } from '../encrypted.ts'
import type { StepTransactionOptions } from '../settings.ts'
import type { StartedStep, StepHistory } from './history.ts'
import { runStepTransaction } from './transaction.ts'

/** The argument of a handler: the steps of an operation. */
export interface Op<Tx> {
  /** The operation's key. */
  readonly key: string
  /**
   * A number that grows each time another process takes the operation over. Systems that compare it can refuse writes
   * of a former owner.
   */
  readonly fence: bigint
  /** Version of the code that started the operation. */
  readonly version: number
  /**
   * Aborts when this process has lost the operation or must release it. Stop the work then; no later result is stored.
   */
  readonly signal: AbortSignal
  /**
   * A step in the database. The writes of `work`, its messages and the result of the step commit together, once.
   *
   * @throws {OnceError} LEASE_LOST, STEP_CHANGED, COMMIT_UNRESOLVED, STORE_UNAVAILABLE, OUTCOME_NOT_REPRESENTABLE, ...
   */
  transaction<W>(
    name: string,
    work: (context: Required<WorkContext<Tx>>) => Storable<W>,
    options?: StepTransactionOptions,
  ): Promise<Awaited<W>>
  /**
   * A call to another service. The request is stored before the call, and the result after it. A later attempt returns
   * the stored result without a call.
   *
   * Every attempt gets the result as it was stored, whatever its type says: a `Date` is a string, and with `keep` only
   * the selected fields exist.
   *
   * @throws {EffectRefused} The provider refused the call permanently.
   * @throws {OnceError} LEASE_LOST, STEP_CHANGED; NESTED_OPERATION inside a transaction or another step.
   */
  effect<Request, Result>(name: string, options: EffectOptions<Request, Result>): Promise<Result>
  /**
   * A value that must stay the same when the handler starts again, such as the time, a random number or something it
   * read. `compute` may run more than once, but only one result is stored.
   *
   * @throws {OnceError} NESTED_OPERATION if `compute` starts another step.
   */
  memo<T>(name: string, compute: () => Storable<T>): Promise<Awaited<T>>
  /**
   * A step that names the thing which this operation creates, such as `/orders/7`. `once.admin.show` has the name, also
   * while the operation is unfinished. Call it at most once.
   */
  resource(name: string): Promise<void>
  /** A key for another system, derived from this operation and `name`. It never changes. */
  downstreamKey(name: string): string
}

type Acts<Tx> = Pick<Op<Tx>, 'transaction' | 'effect' | 'memo' | 'resource' | 'downstreamKey'>

/** Creates its signal on demand. A class, because a getter in an object literal would give each op its own hidden class. */
class OpOf<Tx> implements Op<Tx> {
  readonly key: string
  readonly fence: bigint
  readonly version: number
  readonly transaction: Acts<Tx>['transaction']
  readonly effect: Acts<Tx>['effect']
  readonly memo: Acts<Tx>['memo']
  readonly resource: Acts<Tx>['resource']
  readonly downstreamKey: Acts<Tx>['downstreamKey']
  readonly #held: HeldLease
  readonly #run: OpRun<Tx>

  constructor(
    run: OpRun<Tx>,
    held: HeldLease,
    { key, version }: { readonly key: string; readonly version: number },
    acts: Acts<Tx>,
  ) {
    this.key = key
    this.fence = held.lease.fence
    this.version = version
    this.transaction = acts.transaction
    this.effect = acts.effect
    this.memo = acts.memo
    this.resource = acts.resource
    this.downstreamKey = acts.downstreamKey
    this.#held = held
    this.#run = run
  }

  static isInEffect(op: object): boolean {
    return #run in op && op.#run.isInEffect
  }

  static isBegun(op: object): boolean {
    return #run in op && op.#run.isBegun
  }

  static resourceOf(op: object): string | undefined {
    return #run in op ? op.#run.resource : undefined
  }

  get signal(): AbortSignal {
    return this.#held.signal
  }
}

/** An attempt's op, and how it has gone. */
export class OpRun<Tx> {
  readonly op: Op<Tx>
  /** The stored name, after the handler has called `op.resource`. */
  resource: string | undefined
  readonly #engine: OwnerEngine<Tx>
  readonly #held: HeldLease
  readonly #history: StepHistory
  readonly #port: EffectPort
  /** Restarted by each step that ends. */
  readonly #watch: Watch
  #openEffects = 0
  #suspended: Error | undefined
  #ended = false
  /** Steps that have been started and have not ended. */
  #open = 0
  #onIdle: (() => void) | undefined

  constructor(
    engine: OwnerEngine<Tx>,
    held: HeldLease,
    history: StepHistory,
    watch: Watch,
    facts: { readonly key: string; readonly version: number; readonly retentionMs: number },
  ) {
    this.#engine = engine
    this.#held = held
    this.#history = history
    this.#watch = watch
    const { id } = held.lease
    const { store, reporter, outcomeBytesMax } = engine
    this.#port = {
      operationId: id,
      held,
      store: store.jobs,
      reporter,
      resultBytesMax: outcomeBytesMax,
      retentionMs: facts.retentionMs,
    }
    this.op = new OpOf<Tx>(this, held, facts, {
      transaction: (name, work, options) => this.#counted(this.#transaction(name, work, options)),
      effect: (name, options) => this.#counted(held.pending.add(this.#effect(name, options))),
      memo: (name, compute) => this.#counted(this.#memo(name, compute)),
      resource: (name) => this.#counted(this.#resource(name)),
      downstreamKey: (name) => handlerKey(id, name),
    })
  }

  /** Why a step of this attempt is neither done nor refused, even if the handler caught the error. */
  get suspended(): Error | undefined {
    return this.#suspended
  }

  /** Refuses acts that come after the handler has ended. */
  end(): void {
    this.#ended = true
    this.#watch.end()
  }

  get isInEffect(): boolean {
    return this.#openEffects > 0
  }

  get isBegun(): boolean {
    return this.#history.hasBegun
  }

  /** Whether no step is left that the handler has started and not waited for. */
  get isIdle(): boolean {
    return this.#open === 0
  }

  idle(): Promise<void> {
    return this.isIdle
      ? Promise.resolve()
      : new Promise((resolve) => {
          this.#onIdle = resolve
        })
  }

  /**
   * The handler gets its own promise, so a failed step that it does not await is still an unhandled rejection. A stop
   * is excepted: it is not the step's failure, and the operation reports it.
   */
  #counted<T>(step: Promise<T>): Promise<T> {
    this.#open += 1
    const answer: Promise<T> = step.then(
      (value) => {
        this.#closed()
        return value
      },
      (error: unknown) => {
        this.#closed()
        if (this.#held.stopped !== undefined) void handled(answer)
        throw error
      },
    )
    return answer
  }

  #closed(): void {
    this.#open -= 1
    if (!this.#ended) this.#watch.restart()
    if (this.#open === 0) this.#onIdle?.()
  }

  async #transaction<T>(
    name: string,
    work: (context: Required<WorkContext<Tx>>) => unknown,
    options?: StepTransactionOptions,
  ): Promise<T> {
    if (typeof work !== 'function') throw inOwnWords(new TypeError('op.transaction takes a name and a work function'))
    const started = this.#start(name, 'transaction')
    if (this.#history.isShared) await this.#admit(started)
    if (started.stored !== undefined) return decoded(started.stored) as T
    try {
      return decoded(await runStepTransaction(this.#engine, this.#held, started, work, options)) as T
    } catch (error) {
      // The step may have committed, so the handler must not continue as if it had failed.
      if (isOnceError(error, 'COMMIT_UNRESOLVED')) this.#suspended ??= error
      throw error
    }
  }

  async #effect<Request, Result>(name: string, options: EffectOptions<Request, Result>): Promise<Result> {
    const settings = effectSettings(name, options)
    const started = this.#start(name, 'effect')
    if (this.#history.isShared) await this.#admit(started, settings.delivery)
    const { stored } = started
    const { reconcile } = settings
    this.#openEffects += 1
    try {
      if (stored?.effect !== undefined && stored.effect.requestHash !== settings.requestHash) {
        throw new OnceError('STEP_CHANGED', `Effect "${name}" was started with another request`)
      }
      return (await performEffect<Request, Result>(this.#port, started, {
        ...settings,
        call: (request, context) => runStep(this, () => settings.call(request, context)),
        reconcile: reconcile && ((request, context) => runStep(this, () => reconcile(request, context))),
      })) as Result
    } catch (error) {
      // A handler may continue only after a refusal. After any other error the effect may have happened.
      if (!(error instanceof EffectRefused)) this.#suspended ??= error as Error
      throw error
    } finally {
      this.#openEffects -= 1
    }
  }

  async #memo<T>(name: string, compute: () => unknown): Promise<T> {
    if (typeof compute !== 'function') throw inOwnWords(new TypeError('op.memo takes a name and a function'))
    const started = this.#start(name, 'memo')
    if (this.#history.isShared) await this.#admit(started)
    if (started.stored !== undefined) return decoded(started.stored) as T
    const value: unknown = await runStep(this, compute)
    const result = encodeOutcome(value, this.#engine.outcomeBytesMax)
    const step = {
      name,
      position: started.position,
      type: 'memo',
      state: 'done',
      result,
      resultVersion: OUTCOME_VERSION,
    } as const
    if ((await writeStep(this.#port, step)) === 'stored') return decoded(step) as T
    return decoded(await readAgain(this.#port, name)) as T
  }

  async #resource(name: string): Promise<void> {
    checkedResource(name)
    this.resource = await this.#memo<string>(RESOURCE_STEP, () => name)
  }

  #start(name: string, type: StepRecord['type']): StartedStep {
    if (this.#ended) throw new OnceError('LEASE_LOST', 'A step was started after its handler had ended')
    refuseNestedStep(this)
    this.#held.check()
    if (this.#held.stopped !== undefined) throw this.#held.stopped
    // An operation that is to be given back does nothing more, even if its handler caught the error.
    if (this.#suspended !== undefined) throw this.#suspended
    try {
      return this.#history.start(name, type)
    } catch (error) {
      if (this.#history.isShared && isOnceError(error)) this.#suspended = error
      throw error
    }
  }

  /** A handler that catches the refusal must not go on, for example to a second provider. */
  async #admit(started: StartedStep, delivery?: Delivery): Promise<void> {
    await this.#history.admit(started, delivery).catch((error: Error) => {
      this.#suspended ??= error
    })
    if (this.#suspended !== undefined) throw this.#suspended
  }
}

function decoded({ result, resultVersion }: Pick<StepRecord, 'result' | 'resultVersion'>): unknown {
  return decodeOutcome({ outcome: result, outcomeVersion: resultVersion })
}

export function isInEffect(op: object): boolean {
  return OpOf.isInEffect(op)
}

export function resourceOf(op: object): string | undefined {
  return OpOf.resourceOf(op)
}

/** Whether a part of the operation may be done, by this attempt or an earlier one. */
export function isBegun(op: object): boolean {
  return OpOf.isBegun(op)
}
