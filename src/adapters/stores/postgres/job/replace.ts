/**
 * Replacing on PostgreSQL: one function each, in the store's own transaction or in the caller's.
 *
 * @module
 */

import type { NewJob } from '../../../../contracts/store/job.ts'
import type { EndAnswer, JobReplacing, LatestAnswer, ReplaceAnswer } from '../../../../contracts/store/job-replace.ts'
import type { NewRecord } from '../../../../contracts/store/operation.ts'
import { randomUUID } from '../../../../shared/crypto.ts'
import { OnceError } from '../../../../shared/errors.ts'
import type { PgClient, PgStatement } from '../connection/handle.ts'
import { SchemaLocks } from '../connection/locks.ts'
import { owned } from '../connection/own-types.ts'
import type { Place } from '../connection/place.ts'
import type { StatementRunner } from '../connection/run.ts'
import { inYourTransaction, requireTransaction } from '../transaction/transaction-check.ts'

export class PostgresJobReplacing<C extends PgClient> implements JobReplacing<C> {
  readonly #runner: StatementRunner<C>
  readonly #place: Place & { readonly schema: string }
  readonly #sql: JobReplaceStatements

  constructor(runner: StatementRunner<C>, place: Place & { readonly schema: string }) {
    this.#runner = runner
    this.#place = place
    this.#sql = jobReplaceStatements(place.schema)
  }

  async replace(job: NewJob, delayMs: number | null): Promise<ReplaceAnswer> {
    const { rows } = await this.#runner.ask(this.#sql.replace(job, delayMs), 'replacing a job')
    return rows[0]?.['answer'] as ReplaceAnswer
  }

  async replaceIn(tx: C, job: NewJob, delayMs: number | null): Promise<ReplaceAnswer> {
    return (await this.#in(tx, this.#sql.replace(job, delayMs), 'replacing a job')) as ReplaceAnswer
  }

  async latest(job: NewJob, delayMs: number): Promise<LatestAnswer> {
    const { rows } = await this.#runner.ask(this.#sql.latest(job, delayMs, false), 'starting a job')
    return rows[0]?.['answer'] as LatestAnswer
  }

  async latestIn(tx: C, job: NewJob, delayMs: number): Promise<LatestAnswer> {
    return (await this.#in(tx, this.#sql.latest(job, delayMs, true), 'starting a job')) as LatestAnswer
  }

  async end(record: NewRecord, by: string): Promise<EndAnswer> {
    const { rows } = await this.#runner.ask(this.#sql.end(record, by), 'ending a job')
    return rows[0]?.['answer'] as EndAnswer
  }

  async endIn(tx: C, record: NewRecord, by: string): Promise<EndAnswer> {
    return (await this.#in(tx, this.#sql.end(record, by), 'ending a job')) as EndAnswer
  }

  async #in(tx: C, statement: PgStatement, doing: string): Promise<string> {
    await requireTransaction(tx, this.#place)
    let answer: unknown
    try {
      // As with messages: a ROLLBACK may lie in front of this in the driver's queue (B43).
      const { rows: ids } = await tx.query(owned({ text: 'select pg_catalog.pg_current_xact_id()::text as xid' }))
      const xid = String(ids[0]?.['xid'])
      const { rows } = await tx.query(owned(inTransaction(statement, xid)))
      answer = rows[0]?.['answer']
    } catch (error) {
      throw inYourTransaction(error, doing, this.#place)
    }
    if (typeof answer === 'string') return answer
    throw new OnceError('NOT_A_TRANSACTION', `The transaction ended before ${doing}`)
  }
}

/** Does nothing, and answers with no row, in any other transaction than this one. */
function inTransaction({ text, values = [] }: PgStatement, xid: string): PgStatement {
  return {
    // sql-built: texts of this file only; every value is a parameter.
    text: `${text} where pg_catalog.pg_current_xact_id_if_assigned() = $${values.length + 1}::xid8`,
    values: [...values, xid],
  }
}

/** The SQL of one schema; `schema` is the quoted identifier. */
export function jobReplaceStatements(schema: string): JobReplaceStatements {
  const mode = `${schema}.operation_fingerprint_mode`
  const state = `${schema}.operation_state`
  const locks = new SchemaLocks(schema)
  return {
    replace: (job, delayMs) => ({
      text:
        `/* effectively-once:job.replace */ select ${schema}.job_replace($1::uuid, $2::bigint, $3::uuid, $4::${mode}, ` +
        `$5::text, $6::bytea, $7::text, $8::integer, $9::text, $10::bigint) as answer`,
      values: [
        job.id,
        locks.keyOf(job.id),
        job.token,
        job.fingerprint.mode,
        job.fingerprint.keyId,
        job.fingerprint.value,
        job.kind,
        job.version,
        job.payload,
        delayMs,
      ],
    }),
    latest: (job, delayMs, wait) => ({
      text:
        `/* effectively-once:job.latest */ select ${schema}.job_want_latest($1::uuid, $2::bigint, $3::boolean, $4::uuid, ` +
        `$5::uuid, $6::${mode}, $7::text, $8::bytea, $9::text, $10::text, $11::integer, $12::text, $13::bigint) as answer`,
      values: [
        job.id,
        locks.keyOf(job.id),
        wait,
        randomUUID(),
        job.token,
        job.fingerprint.mode,
        job.fingerprint.keyId,
        job.fingerprint.value,
        job.scope,
        job.kind,
        job.version,
        job.payload,
        delayMs,
      ],
    }),
    end: ({ id, token, state: to, outcomeVersion, outcome, retentionMs }, by) => ({
      text:
        `/* effectively-once:job.end */ select ${schema}.job_end($1::uuid, $2::uuid, $3::${state}, $4::integer, $5::text, ` +
        `$6::bigint, $7::text) as answer`,
      values: [id, token, to, outcomeVersion, outcome, retentionMs, by],
    }),
  }
}

export interface JobReplaceStatements {
  replace(job: NewJob, delayMs: number | null): PgStatement
  /** @param wait - For another transaction that decides about the same key. */
  latest(job: NewJob, delayMs: number, wait: boolean): PgStatement
  end(record: NewRecord, by: string): PgStatement
}
