/**
 * Inserting operations. Concurrent claims and jobs share a statement.
 *
 * @module
 */

import { sqlState, violatedConstraint } from '../connection/classify.ts'
import type { PgClient, PgResult } from '../connection/driver-types.ts'
import type { StatementRunner } from '../connection/statement-runner.ts'
import type { PostgresSettings } from '../connection/store-settings.ts'
import { type Statements, statements } from './inserts.sql.ts'
import { type CausedValues, columnsOf, type JobValues } from './parameters.ts'
import { flagsOf } from './rows.ts'
import { StatementBatcher } from './statement-batcher.ts'

export type InsertAnswer = 'stored' | 'exists' | 'busy' | 'unresolved'
/** A number is the start of the stored operation. */
type Inserted = Exclude<InsertAnswer, 'stored'> | 'mayBeInDoubt' | 'unchecked' | number

/** Letters of the statements over several rows. */
const NOT_STORED: Readonly<Record<string, Inserted | 'expired'>> = {
  b: 'busy',
  d: 'mayBeInDoubt',
  e: 'exists',
  u: 'unchecked',
  x: 'expired',
}
const CAUSED: Readonly<Record<string, InsertAnswer>> = { s: 'stored', b: 'busy', e: 'exists' }
const CLAIMING = 'claiming operations'
/** After a repeated key, this many batches use the slower statement that expects repeats. */
const REPEATS = 32

const startsOf = ({ rows }: PgResult) => JSON.parse(String(rows[0]?.['starts'])) as Record<string, number> | null

export class JobInserts<C extends PgClient> {
  readonly #runner: StatementRunner<C>
  readonly #settings: PostgresSettings
  readonly #sql: Statements
  readonly #batcher: StatementBatcher<JobValues, Inserted | 'expired'>
  readonly #caused: StatementBatcher<CausedValues, InsertAnswer>
  #repeats = 0

  constructor(runner: StatementRunner<C>, settings: PostgresSettings) {
    this.#runner = runner
    this.#settings = settings
    this.#sql = statements(settings.schema)
    const rows = {
      keyOf: (job: JobValues) => job.id,
      sizeOf: (job: JobValues) => job.scope.length + (job.payload?.length ?? 0),
    }
    this.#batcher = new StatementBatcher({ ...rows, run: (items) => this.#insert(items) })
    this.#caused = new StatementBatcher<CausedValues, InsertAnswer>({
      ...rows,
      run: (items) => this.#insertCaused(items),
    })
  }

  /** A statement of its own, so that other inserts do not pay for the columns of a family or a head start. */
  insertCaused(job: CausedValues): Promise<InsertAnswer> {
    return this.#caused.add(job)
  }

  async #insertCaused(items: readonly CausedValues[]): Promise<readonly InsertAnswer[]> {
    const result = await this.#runner.write(this.#sql.insertCaused(columnsOf(items)), 'starting jobs')
    return items.map((_, n) => (result === 'unresolved' ? result : (CAUSED[flagsOf(result)[n] ?? ''] as InsertAnswer)))
  }

  /** If an expired record has the key, removes it and tries once more. */
  async insert(job: JobValues): Promise<Inserted> {
    const answer = await this.#batcher.add(job)
    if (answer !== 'expired') return answer
    await this.#runner.ask(this.#sql.removeExpired(job), 'removing an expired record')
    const second = await this.#batcher.add(job)
    return second === 'expired' ? 'exists' : second
  }

  async #insert(items: readonly JobValues[]): Promise<readonly (Inserted | 'expired')[]> {
    const [only] = items
    if (only !== undefined && items.length === 1) {
      const one = await this.#runner.write(this.#sql.insert1(only), CLAIMING)
      if (one === 'unresolved') return [one]
      if (one.rows.length === 1) return [Number(startsOf(one)?.[only.id])]
      // Rare: the statement for batches finds out why the row was not stored.
      this.#repeats ||= 1
    }
    const result = await this.#insertMany(items)
    if (result === 'unresolved') return items.map(() => 'unresolved')
    const [flags, starts] = [flagsOf(result), startsOf(result)]
    return items.map(({ id }, n) => starts?.[id] ?? NOT_STORED[flags[n] ?? ''] ?? 'exists')
  }

  /** Assumes that all rows are new, which costs the server less, unless a key was repeated recently. */
  async #insertMany(items: readonly JobValues[]): Promise<PgResult | 'unresolved'> {
    const columns = columnsOf(items, ['mode', 'scope', 'version', 'leaseMs', 'dueInMs', 'retentionMs'])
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

  /** Whether the statement was rolled back because one of its operations exists. */
  #isThere(error: unknown): boolean {
    const constraint = violatedConstraint(error, this.#settings.schema.replaceAll('"', ''))
    return sqlState(error) === '23505' && constraint === 'operation_pkey'
  }
}
