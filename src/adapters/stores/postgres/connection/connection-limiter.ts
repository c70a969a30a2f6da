/**
 * Connection limiter: how our transactions take and give back clients of the user's pool.
 *
 * At most `limit` of our transactions hold a client at once, so that the pool keeps room for the application's own
 * queries; the others wait in turns (../../admission/admission-queue.ts), without a connection, and no longer than `acquireTimeoutMs`. Their handlers may all
 * wait for a single statement of ours, as in `once.admin`, so one such statement can always run (B107).
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'
import { type AdmissionLine, AdmissionQueue, type InLine } from '../../admission/admission-queue.ts'
import { poolMax } from '../options.ts'
import { classify } from './classify.ts'
import type { ClientCheckout } from './client-checkout.ts'
import type { PgClient, PgPool } from './driver-types.ts'
import { insideAnother } from './errors.ts'
import { cannotWrite, type Failover, failoverOf, isFromStandby } from './failover.ts'
import { isExhausted, poolFailed, poolTimedOut, tooBusy } from './pool-exhausted.ts'
import { holdersOf, latestCheckouts } from './pool-holders.ts'
import type { ReservedConnections } from './reserved-connections.ts'
import { wireOf } from './wire/strategies.ts'

export interface ConnectionLimits {
  /** Most of our transactions at once. */
  readonly limit: number
  /** Set if the limit is the default, which leaves room for these. */
  readonly reserved?: ReservedConnections | undefined
  /** Longest wait for a client, in our queue and at the pool together, milliseconds. */
  readonly acquireTimeoutMs: number
  /** Most callers waiting for a client in one line. */
  readonly waitersMax: number
}

interface Caller extends InLine {
  readonly timer: NodeJS.Timeout
  /** The caller has a place, and asks the pool itself. */
  admit(): void
}

/** Waiting requests hold memory, and a caller that has left never gets its 503. */
const FLOOD_WAIT_SHARE = 0.2

/** Bounded access to one pool. */
export class Connections<C extends PgClient> {
  readonly pool: { connect(): Promise<C>; readonly bypassedBy?: string | undefined }
  readonly failover: Failover
  readonly #limits: ConnectionLimits
  readonly #waiting: AdmissionQueue<Caller>
  readonly #checkouts = new WeakMap<C, ClientCheckout>()
  readonly #hasSpare: boolean
  #held = 0
  /** Those of the held places that run a single statement. */
  #statements = 0

  constructor(pool: PgPool, limits: ConnectionLimits) {
    this.pool = pool as { connect(): Promise<C> }
    this.failover = failoverOf(pool)
    this.#limits = limits
    this.#waiting = new AdmissionQueue(limits.waitersMax)
    this.#hasSpare = limits.limit < poolMax(pool)
  }

  /**
   * Takes a client. TOO_BUSY: our own limit; STORE_UNAVAILABLE: the pool gave none.
   *
   * @param scope - Waiting callers are served in turns, one of each scope after the other.
   */
  async acquire(scope = '', line: AdmissionLine = 'request'): Promise<C> {
    const { acquireTimeoutMs } = this.#limits
    if (this.#held < this.#limit || (line === 'statement' && this.#mayUseSpare)) {
      this.#count(line, 1)
      return await this.#connect(acquireTimeoutMs, line)
    }
    // Both waits share one limit. The pool is asked in the caller's own async context.
    const sinceMs = performance.now()
    await this.#admission(scope, line)
    return await this.#connect(Math.max(1, acquireTimeoutMs - (performance.now() - sinceMs)), line)
  }

  /** For a transaction of the application. It must not start if a library would write past it (../libraries/join-check.ts). */
  acquireForWork(scope?: string, line?: AdmissionLine): Promise<C> {
    const library = this.pool.bypassedBy
    if (library === undefined) return this.acquire(scope, line)
    const message = `${library} bypasses the connections of joinPool(), so a retry would repeat its writes`
    const hint = 'Use a release that docs/reference/support.md supports.'
    return Promise.reject(new OnceError('NOT_A_TRANSACTION', message, { hint }))
  }

  get held(): number {
    return this.#held
  }

  get transactions(): number {
    return this.#held - this.#statements
  }

  /** The limit has fallen since these transactions began. */
  get isOverLimit(): boolean {
    return this.transactions > this.#limit
  }

  get hasWaitingRequest(): boolean {
    return this.#waiting.firstOf('request') !== undefined
  }

  /** The limit, if a further transaction would wait: for one of ours, or for the application's own queries. */
  get fullAt(): number | undefined {
    const isFull = this.#held >= this.#limit || isExhausted(this.pool)
    return isFull ? this.#limit : undefined
  }

  callerLeft(): void {
    this.#waiting.callerLeft()
  }

  shortage(): string | undefined {
    return this.#held < this.#limit ? undefined : holdersOf(this.pool, this.#held)
  }

  /** @param client - Acquired and not yet released. */
  checkoutOf(client: C): ClientCheckout {
    return this.#checkouts.get(client) as ClientCheckout
  }

  /** The client leads to a server that only reads. It is destroyed at its release, within the limit of ./failover.ts. */
  refusesWrites(client: C): void {
    if (this.failover.refused()) this.checkoutOf(client).broken ??= cannotWrite()
  }

  /** The client now belongs to the application, which releases it. Its place among our transactions is free. */
  giveAway(client: C): void {
    this.checkoutOf(client).holder = undefined
    this.#leave(this.checkoutOf(client).line)
  }

  /** Gives the client up. With `broken` it is destroyed, so that no later caller inherits its state (B105). */
  release(client: C, broken?: Error): void {
    const checkout = this.checkoutOf(client)
    checkout.broken ??= broken
    checkout.holder = undefined
    this.#count(checkout.line, -1)
    try {
      if (checkout.broken !== undefined) checkout.wire.cut()
      client.release(checkout.broken)
    } finally {
      this.admit()
    }
  }

  /** Gives the free places to waiting callers. */
  admit(): void {
    for (let next = this.#next; next !== undefined; next = this.#next) this.#seat(next)
  }

  /**
   * Runs `work` on a client and gives it back. After `boundMs` without an end the client is destroyed and the call
   * fails; any error that leaves the client's state uncertain destroys it too. So does a transaction that is open in the
   * end: the pool had handed out a client inside a foreign transaction, and nothing that `work` did is committed.
   *
   * @param transactional - `work` opens a transaction: any error destroys the client.
   */
  use<T>(
    boundMs: number,
    work: (client: C) => Promise<T>,
    transactional = false,
    line: AdmissionLine = 'statement',
  ): Promise<T> {
    return this.acquire('', line).then(
      (client) =>
        new Promise((resolve, reject) => {
          let given = false
          const give = (broken?: Error) => {
            if (given) return
            given = true
            clearTimeout(timer)
            this.release(client, broken)
          }
          const fail = (error: Error) => {
            const kind = classify(error)
            if (kind === 'replica' && !given) this.refusesWrites(client)
            if (kind === 'connection' && !given) this.failover.lost()
            // A single statement gets 25P02 only inside a foreign transaction.
            const inherited = kind === 'aborted' && !transactional
            const uncertain = transactional || inherited || kind === 'connection'
            give(uncertain ? new Error('the statement failed', { cause: error }) : undefined)
            reject(inherited ? insideAnother(this, error) : error)
          }
          const timer = setTimeout(() => {
            const error = new Error(`no answer within ${boundMs} ms`)
            this.failover.lost()
            give(error)
            reject(error)
          }, boundMs)
          try {
            work(client).then((result) => {
              const { status } = wireOf(client)
              if (status === 'T' || status === 'E') {
                const error = insideAnother(this)
                give(error)
                reject(error)
                return
              }
              if (isFromStandby(result) && !given) this.refusesWrites(client)
              give()
              resolve(result)
            }, fail)
          } catch (error) {
            fail(error as Error)
          }
        }),
    )
  }

  /** The place is taken; it is left again when the pool gives no client. */
  #connect(boundMs: number, line: AdmissionLine): Promise<C> {
    return new Promise((resolve, reject) => {
      let waiting = true
      const fail = (error: OnceError) => {
        if (!waiting) return
        waiting = false
        clearTimeout(timer)
        this.#leave(line)
        reject(error)
      }
      const timer = setTimeout(() => {
        fail(poolTimedOut(this.pool, `${this.#limits.acquireTimeoutMs} ms (acquireTimeoutMs)`))
      }, boundMs)
      const refused = (cause: unknown) => fail(poolFailed(this.pool, cause))
      try {
        this.failover.connect(this.pool).then((client) => {
          if (!waiting) {
            client.release()
            return
          }
          waiting = false
          clearTimeout(timer)
          this.#checkouts.set(client, { wire: wireOf(client), line, holder: undefined, broken: undefined })
          latestCheckouts.set(client, this.checkoutOf(client))
          resolve(client)
        }, refused)
      } catch (error) {
        refused(error)
      }
    })
  }

  #admission(scope: string, line: AdmissionLine): Promise<void> {
    const { waitersMax, acquireTimeoutMs } = this.#limits
    const isBrief = line === 'request' && this.#waiting.isFlooded
    const waitMs = isBrief ? Math.ceil(acquireTimeoutMs * FLOOD_WAIT_SHARE) : acquireTimeoutMs
    return new Promise((admit, reject) => {
      const refuse = () => {
        clearTimeout(timer)
        reject(
          tooBusy(
            this.pool,
            `${waitersMax} callers are already waiting for a connection (waitersMax)`,
            this.shortage(),
          ),
        )
      }
      const timer = setTimeout(() => {
        const time = `${waitMs} ms (acquireTimeoutMs${isBrief ? ', shortened under overload' : ''})`
        this.#waiting.timedOut(caller)
        reject(
          tooBusy(
            this.pool,
            `All ${this.#limit} transactions (transactionsMax) were busy for ${time}`,
            this.shortage(),
          ),
        )
      }, waitMs)
      const caller: Caller = { scope, line, timer, admit, refuse }
      this.#waiting.add(caller)
    })
  }

  get #limit(): number {
    const { limit, reserved } = this.#limits
    return reserved?.leave(limit) ?? limit
  }

  get #mayUseSpare(): boolean {
    return this.#hasSpare && this.#statements === 0
  }

  /** The waiting caller for whom there is a place now. */
  get #next(): Caller | undefined {
    if (this.#held < this.#limit) return this.#waiting.first
    return this.#mayUseSpare ? this.#waiting.firstOf('statement') : undefined
  }

  #seat(caller: Caller): void {
    this.#waiting.take(caller)
    this.#count(caller.line, 1)
    clearTimeout(caller.timer)
    caller.admit()
  }

  #leave(line: AdmissionLine): void {
    this.#count(line, -1)
    this.admit()
  }

  #count(line: AdmissionLine, places: 1 | -1): void {
    if (this.#held === 0) this.#limits.reserved?.busy.add(this)
    this.#held += places
    if (line === 'statement') this.#statements += places
    if (this.#held === 0) this.#limits.reserved?.busy.delete(this)
  }
}
