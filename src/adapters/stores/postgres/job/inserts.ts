/**
 * Inserting operations: claims and jobs of one moment go as a group, as if all were new.
 *
 * @module
 */

import { sqlState, violatedConstraint } from '../connection/classify.ts'
import type { PgClient, PgResult } from '../connection/handle.ts'
import type { StatementRunner } from '../connection/run.ts'
import type { PostgresSettings } from '../connection/settings.ts'
import { Group } from './group.ts'
import { type Statements, statements } from './inserts.sql.ts'
import { flagsOf } from './rows.ts'
import { columnsOf, type JobValues } from './values.ts'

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
  readonly #sql: Statements
  readonly #group: Group<JobValues, InsertAnswer | 'expired'>
  #repeats = 0

  constructor(runner: StatementRunner<C>, settings: PostgresSettings) {
    this.#runner = runner
    this.#settings = settings
    this.#sql = statements(settings.schema)
    this.#group = new Group({
      keyOf: (job) => job.id,
      sizeOf: (job) => job.scope.length + (job.payload?.length ?? 0),
      run: (items) => this.#insert(items),
    })
  }

  /** An expired record in the way makes room, once. */
  async insert(job: JobValues): Promise<InsertAnswer> {
    const answer = await this.#group.add(job)
    if (answer !== 'expired') return answer
    await this.#runner.ask(this.#sql.removeExpired(job), 'removing an expired record')
    const second = await this.#group.add(job)
    return second === 'expired' ? 'exists' : second
  }

  async #insert(items: readonly JobValues[]): Promise<readonly (InsertAnswer | 'expired')[]> {
    const [only] = items
    if (only !== undefined && items.length === 1) {
      const one = await this.#runner.write(this.#sql.insert1(only), CLAIMING)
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
  async #insertMany(items: readonly JobValues[]): Promise<PgResult | 'unresolved'> {
    const columns = columnsOf(items, ['mode', 'scope', 'version', 'leaseMs', 'dueInMs'])
    if (this.#repeats === 0) {
      try {
        return await this.#runner.write(this.#sql.insert(columns), CLAIMING)
      } catch (error) {
        if (!this.#isThere(error)) throw error
        this.#repeats = REPEATS
      }
    }
    this.#repeats -= 1
    return await this.#runner.write(this.#sql.insertNew(columns), CLAIMING)
  }

  /** The first constraint of a row that is there: the whole statement was undone. */
  #isThere(error: unknown): boolean {
    const constraint = violatedConstraint(error, this.#settings.schema.replaceAll('"', ''))
    return sqlState(error) === '23505' && constraint === 'operation_pkey'
  }
}
