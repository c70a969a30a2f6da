/**
 * Renewals: leases are renewed on a connection that no other work can take.
 *
 * A busy pool must not make an owner lose its lease, so the connection is taken at the first renewal, outside the limit
 * on our transactions, and kept. It is replaced when it dies, and given back when no renewal came for as long as a
 * lease lasts, or when the application ends its pool, which waits for it. A small pool cannot spare a connection, so
 * there each renewal borrows one.
 *
 * @module
 */

import type { Lease, RenewAnswer } from '../../../../contracts/store/job.ts'
import { detached } from '../../../../shared/detached.ts'
import { OnceError } from '../../../../shared/errors.ts'
import { AnswerBound } from '../connection/answer-bound.ts'
import { classify } from '../connection/classify.ts'
import { Connections } from '../connection/connections.ts'
import { SLOW_SERVER } from '../connection/diagnosis.ts'
import { toOnceError } from '../connection/errors.ts'
import type { PgClient, PgPool, PgResult, PgStatement } from '../connection/handle.ts'
import { isEmbedded, serverAt } from '../connection/place.ts'
import { repeated } from '../connection/run.ts'
import type { PostgresSettings } from '../connection/settings.ts'
import { wireOf } from '../connection/wire/strategies.ts'
import type { Statements } from './leases.sql.ts'
import { positionsOf } from './rows.ts'
import { columnsOf, leaseValues } from './values.ts'

interface Renewal {
  readonly lease: Lease
  readonly leaseMs: number
}

/** Most leases of one statement. */
const LEASES_MAX = 1_000
/** Longest time without a renewal for which the connection is kept, milliseconds. */
const IDLE_MS = 60_000
/**
 * A connection can die silently. We wait for this fraction of the shortest waiting lease, and at least `ANSWER_MIN_MS`,
 * so that another connection can still renew in time.
 */
const ANSWER_SHARE = 6
const ANSWER_MIN_MS = 1_000
/** Interval of the check whether the connection is still needed, milliseconds. */
const LOOK_MS = 500
/** No connection is kept from a smaller pool. */
const POOL_MIN = 3
const CALLERS_MAX = 10_000
const DOING = 'renewing leases'

export class JobRenewals {
  readonly #pool: PgPool
  readonly #connections: Connections<PgClient>
  readonly #settings: PostgresSettings
  readonly #sql: Statements
  readonly #pinned: boolean
  #client: PgClient | undefined
  readonly #bound: AnswerBound = new AnswerBound()
  #lastMs = 0
  #keptMs = 0
  #timer: NodeJS.Timeout | undefined
  /** One statement at a time: they share the connection. */
  #last: Promise<unknown> = Promise.resolve()

  constructor(pool: PgPool, poolMax: number, settings: PostgresSettings, sql: Statements) {
    this.#pool = pool
    this.#settings = settings
    this.#sql = sql
    this.#pinned = poolMax >= POOL_MIN
    this.#connections = new Connections(pool, {
      limit: 1,
      acquireTimeoutMs: settings.answerTimeoutMs,
      waitersMax: CALLERS_MAX,
    })
  }

  /** An empty list returns the connection to the pool. */
  async renew(leases: readonly Renewal[]): Promise<readonly RenewAnswer[]> {
    const shortest = leases.reduce((least, { leaseMs }) => Math.min(least, leaseMs), Number.POSITIVE_INFINITY)
    const answerMs = Math.min(this.#settings.answerTimeoutMs, Math.max(ANSWER_MIN_MS, shortest / ANSWER_SHARE))
    return await this.#bound.during(answerMs, () => this.#renew(leases))
  }

  /** The connections of an embedded database share one session. */
  get hasOwnConnection(): boolean {
    return this.#pinned && !isEmbedded(this.#settings)
  }

  /** Sends another statement that must not wait for the pool. It must not wait for a lock, and may be sent twice. */
  ask(statement: PgStatement, doing: string): Promise<PgResult> {
    return this.#bound.during(this.#settings.answerTimeoutMs, () => this.#answer(statement, doing))
  }

  async #renew(leases: readonly Renewal[]): Promise<readonly RenewAnswer[]> {
    this.#keptMs = Math.min(
      IDLE_MS,
      leases.reduce((most, { leaseMs }) => Math.max(most, leaseMs), 0),
    )
    // Sorted by id, so that all processes lock rows in the same order.
    const sorted = [...leases].sort((one, other) => (one.lease.id < other.lease.id ? -1 : 1))
    const answers = new Map<Renewal, RenewAnswer>()
    for (let start = 0; start < sorted.length; start += LEASES_MAX) {
      const chunk = sorted.slice(start, start + LEASES_MAX)
      const renewed = await this.#positions(this.#sql.renew, chunk)
      const others = chunk.filter((_, index) => !renewed.has(index + 1))
      for (const renewal of chunk) answers.set(renewal, 'renewed')
      if (others.length === 0) continue
      const held = await this.#positions(this.#sql.held, others)
      for (const [index, renewal] of others.entries()) answers.set(renewal, held.has(index + 1) ? 'locked' : 'lost')
    }
    if (leases.length === 0) await this.#queued(async () => this.#give())
    return leases.map((renewal) => answers.get(renewal) ?? 'lost')
  }

  async #positions(sql: Statements['renew'], leases: readonly Renewal[]): Promise<ReadonlySet<number>> {
    const statement = sql(columnsOf(leases.map(({ lease, leaseMs }) => ({ ...leaseValues(lease), leaseMs }))))
    return positionsOf(await this.#answer(statement, DOING))
  }

  async #answer(statement: PgStatement, doing: string): Promise<PgResult> {
    try {
      return await this.#queued(() => repeated(this.#settings, statement, 1, (sent) => this.#send(sent)))
    } catch (error) {
      throw toOnceError(error, doing, this.#settings)
    }
  }

  #queued<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#last.then(work)
    this.#last = result.catch(() => {})
    return result
  }

  async #send(statement: PgStatement): Promise<PgResult> {
    if (!this.#pinned) {
      return await this.#connections.use(this.#settings.answerTimeoutMs, (client) => this.#ask(client, statement))
    }
    const kept = this.#client !== undefined
    try {
      return await this.#sendPinned(statement)
    } catch (error) {
      // The kept connection may have died while it was idle, or lead to a former primary. A fresh one decides.
      const kind = error instanceof OnceError || error instanceof TypeError ? 'other' : classify(error)
      if (kind === 'replica' || (kept && kind === 'connection')) return await this.#sendPinned(statement)
      throw error
    }
  }

  async #sendPinned(statement: PgStatement): Promise<PgResult> {
    this.#client ??= await this.#connections.acquire()
    this.#keep()
    try {
      return await this.#ask(this.#client, statement)
    } catch (error) {
      const kind = classify(error)
      if (kind === 'connection') this.#give(error as Error)
      if (kind === 'replica') {
        this.#connections.refusesWrites(this.#client)
        this.#give()
      }
      throw error
    }
  }

  async #ask(client: PgClient, statement: PgStatement): Promise<PgResult> {
    const answer = await this.#bound.wait(wireOf(client).one(statement))
    if (answer.kind === 'done') return answer.value
    throw new OnceError(
      'STORE_UNAVAILABLE',
      `No answer from ${serverAt(this.#settings)} within ${this.#bound.ms} ms while ${DOING}`,
      { hint: SLOW_SERVER },
    )
  }

  #keep(): void {
    this.#lastMs = performance.now()
    this.#timer ??= detached(() => setInterval(() => this.#look(), LOOK_MS).unref())
  }

  #look(): void {
    const idle = performance.now() - this.#lastMs > this.#keptMs
    if (idle || Reflect.get(this.#pool, 'ending') === true) void this.#queued(async () => this.#give())
  }

  #give(broken?: Error): void {
    const client = this.#client
    if (client === undefined) return
    this.#client = undefined
    clearInterval(this.#timer)
    this.#timer = undefined
    this.#connections.release(client, broken)
  }
}
