/**
 * Inserting operations: claims and jobs of one moment go as a group, as if all were new.
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'
import { sqlState, violatedConstraint } from '../connection/classify.ts'
import type { PgClient, PgResult } from '../connection/handle.ts'
import { owned } from '../connection/own-types.ts'
import type { StatementRunner } from '../connection/run.ts'
import type { PostgresSettings } from '../connection/settings.ts'
import { inYourTransaction, requireTransaction } from '../transaction/transaction-check.ts'
import { Group } from './group.ts'
import { flagsOf } from './sql.ts'
import type { JobInsert, JobStatements } from './statements.ts'

export type InsertAnswer = 'stored' | 'exists' | 'busy' | 'unresolved'

/** Letters of the statements over several rows. */
const INSERTED: Readonly<Record<string, InsertAnswer | 'expired'>> = {
  s: 'stored',
  b: 'busy',
  e: 'exists',
  x: 'expired',
}
const CLAIMING = 'claiming operations'
/** How many groups of claims expect repeats when one was met. */
const REPEATS = 32

export class JobInserts<C extends PgClient> {
  readonly #runner: StatementRunner<C>
  readonly #settings: PostgresSettings
  readonly #sql: JobStatements
  readonly #group: Group<JobInsert, InsertAnswer | 'expired'>
  #repeats = 0

  constructor(runner: StatementRunner<C>, settings: PostgresSettings, sql: JobStatements) {
    this.#runner = runner
    this.#settings = settings
    this.#sql = sql
    this.#group = new Group({
      keyOf: ({ job }) => job.id,
      sizeOf: ({ job }) => job.scope.length + (job.payload?.length ?? 0),
      run: (items) => this.#insert(items),
    })
  }

  /** An expired record in the way makes room, once. */
  async insert(insert: JobInsert): Promise<InsertAnswer> {
    const answer = await this.#group.add(insert)
    if (answer !== 'expired') return answer
    await this.#runner.ask(this.#sql.removeExpired(insert.job.id), 'removing an expired record')
    const second = await this.#group.add(insert)
    return second === 'expired' ? 'exists' : second
  }

  async #insert(items: readonly JobInsert[]): Promise<readonly (InsertAnswer | 'expired')[]> {
    const [only] = items
    if (only !== undefined && items.length === 1) {
      const one = await this.#runner.write(this.#sql.insertOne(only), CLAIMING)
      if (one === 'unresolved') return [one]
      if (one.rows.length === 1) return ['stored']
      // The rare case asks again, for why.
      this.#repeats ||= 1
    }
    const result = await this.#insertMany(items)
    if (result === 'unresolved') return items.map(() => 'unresolved')
    const flags = flagsOf(result)
    return items.map((_, n) => INSERTED[flags[n] ?? ''] ?? 'exists')
  }

  /** As if all were new, which costs the server less; where one was there lately, whatever is new. */
  async #insertMany(items: readonly JobInsert[]): Promise<PgResult | 'unresolved'> {
    if (this.#repeats === 0) {
      try {
        return await this.#runner.write(this.#sql.insert(items), CLAIMING)
      } catch (error) {
        if (!this.#isThere(error)) throw error
        this.#repeats = REPEATS
      }
    }
    this.#repeats -= 1
    return await this.#runner.write(this.#sql.insertNew(items), CLAIMING)
  }

  /** The first constraint of a row that is there: the whole statement was undone. */
  #isThere(error: unknown): boolean {
    const constraint = violatedConstraint(error, this.#settings.schema.replaceAll('"', ''))
    return sqlState(error) === '23505' && constraint === 'operation_pkey'
  }

  async insertIn(tx: C, insert: JobInsert): Promise<'stored' | 'exists' | 'busy'> {
    await requireTransaction(tx, this.#settings)
    let answer: unknown
    try {
      // As with messages: a ROLLBACK may lie in front of this in the driver's queue (B43).
      const { rows: ids } = await tx.query(owned({ text: 'select pg_catalog.pg_current_xact_id()::text as xid' }))
      const statement = this.#sql.enqueueIn(insert, String(ids[0]?.['xid']))
      answer = (await tx.query(owned(statement))).rows[0]?.['answer']
    } catch (error) {
      throw inYourTransaction(error, 'starting a job', this.#settings)
    }
    if (answer === 'stored' || answer === 'exists' || answer === 'busy') return answer
    throw new OnceError('NOT_A_TRANSACTION', 'The transaction ended before the job was started')
  }
}
