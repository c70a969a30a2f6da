/**
 * Renewals: the statements that keep leases alive. They use ./lease-connection.ts.
 *
 * @module
 */

import type { Lease, RenewAnswer } from '../../../../contracts/store/job/job-store.ts'
import { isEmbedded } from '../connection/database-address.ts'
import type { PgPool, PgResult, PgStatement } from '../connection/driver-types.ts'
import type { PostgresSettings } from '../connection/store-settings.ts'
import { type LeaseConnection, leaseConnectionOf } from './lease-connection.ts'
import type { Statements } from './leases.sql.ts'
import { columnsOf, leaseValues } from './parameters.ts'
import { positionsOf } from './rows.ts'

interface Renewal {
  readonly lease: Lease
  readonly leaseMs: number
}

/** Most leases of one statement. */
const LEASES_MAX = 1_000
/** Longest time without a renewal for which the connection is reserved, milliseconds. */
const IDLE_MS = 60_000
/**
 * A connection can die silently. We wait for this fraction of the shortest waiting lease, and at least `ANSWER_MIN_MS`,
 * so that another connection can still renew in time.
 */
const ANSWER_SHARE = 6
const ANSWER_MIN_MS = 1_000
const DOING = 'renewing leases'

export class JobRenewals {
  readonly #connection: LeaseConnection
  readonly #settings: PostgresSettings
  readonly #sql: Statements
  #reservedMs = 0

  constructor(pool: PgPool, poolMax: number, settings: PostgresSettings, sql: Statements) {
    this.#connection = leaseConnectionOf(pool, poolMax, settings.answerTimeoutMs)
    this.#settings = settings
    this.#sql = sql
  }

  /** The connections of an embedded database share one session. */
  get hasOwnConnection(): boolean {
    return this.#connection.isReserved && !isEmbedded(this.#settings)
  }

  /** Sends a statement that must not wait for the pool. It must not wait for a lock, and may be sent twice. */
  ask(statement: PgStatement, doing: string, answerMs: number = this.#settings.answerTimeoutMs): Promise<PgResult> {
    return this.#connection.ask({ statement, doing, answerMs, settings: this.#settings, reservedMs: this.#reservedMs })
  }

  /** An empty list returns the connection to the pool. */
  async renew(leases: readonly Renewal[]): Promise<readonly RenewAnswer[]> {
    const shortest = leases.reduce((least, { leaseMs }) => Math.min(least, leaseMs), Number.POSITIVE_INFINITY)
    const answerMs = Math.min(this.#settings.answerTimeoutMs, Math.max(ANSWER_MIN_MS, shortest / ANSWER_SHARE))
    this.#reservedMs = Math.min(
      IDLE_MS,
      leases.reduce((most, { leaseMs }) => Math.max(most, leaseMs), 0),
    )
    // Sorted by id, so that all processes lock rows in the same order.
    const sorted = [...leases].sort((one, other) => (one.lease.id < other.lease.id ? -1 : 1))
    const answers = new Map<Renewal, RenewAnswer>()
    for (let start = 0; start < sorted.length; start += LEASES_MAX) {
      const chunk = sorted.slice(start, start + LEASES_MAX)
      const renewed = await this.#positions(this.#sql.renew, chunk, answerMs)
      const others = chunk.filter((_, index) => !renewed.has(index + 1))
      for (const renewal of chunk) answers.set(renewal, 'renewed')
      if (others.length === 0) continue
      const held = await this.#positions(this.#sql.held, others, answerMs)
      for (const [index, renewal] of others.entries()) answers.set(renewal, held.has(index + 1) ? 'locked' : 'lost')
    }
    if (leases.length === 0) await this.#connection.leave(this.#settings)
    return leases.map((renewal) => answers.get(renewal) ?? 'lost')
  }

  async #positions(
    sql: Statements['renew'],
    leases: readonly Renewal[],
    answerMs: number,
  ): Promise<ReadonlySet<number>> {
    const statement = sql(columnsOf(leases.map(({ lease, leaseMs }) => ({ ...leaseValues(lease), leaseMs }))))
    return positionsOf(await this.ask(statement, DOING, answerMs))
  }
}
