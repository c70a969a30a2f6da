/**
 * Refused work on PostgreSQL.
 *
 * @module
 */

import type {
  RefusedEntry,
  RefusedListing,
  RefusedRow,
  RefusedState,
  RefusedWork,
} from '../../../../contracts/store/effect/refused-work.ts'
import type { EffectIntent, FencedAnswer, Lease } from '../../../../contracts/store/job/job-store.ts'
import type { NewRecord } from '../../../../contracts/store/operation/operation-store.ts'
import { referenceHashOf } from '../../../../domain/stored/call-hashes.ts'
import { runIdsOf } from '../../../../domain/stored/runs-per-key.ts'
import type { PgClient, PgStatement } from '../connection/driver-types.ts'
import { withDataIfAllowed } from '../connection/restricted-role.ts'
import type { StatementRunner } from '../connection/statement-runner.ts'
import { leaseValues, outcomeValues } from './parameters.ts'
import { type Statements, statements } from './refused-work-list.sql.ts'

const START = '0 00000000-0000-0000-0000-000000000000'

export class PostgresRefused implements RefusedWork<Lease, EffectIntent> {
  readonly #runner: StatementRunner<PgClient>
  readonly #sql: Statements

  constructor(runner: StatementRunner<PgClient>, schema: string) {
    this.#runner = runner
    this.#sql = statements(schema)
  }

  complete(lease: Lease, record: NewRecord, { state: refused, reason }: RefusedListing): Promise<FencedAnswer> {
    const statement = this.#sql.refusedList({ ...outcomeValues(lease, record), refused, reason })
    return this.#asOwner(statement, 'completing an operation')
  }

  async page(limit: number, after: string = START): Promise<readonly RefusedRow[]> {
    const [afterMicros = '', afterId = ''] = after.split(' ')
    return (await this.#read(this.#sql.refusedPage({ limit, afterMicros, afterId }))).map(toRefused)
  }

  async find(id: string, withRuns = false): Promise<RefusedEntry | undefined> {
    const [first, last] = withRuns ? runIdsOf(id) : [id, id]
    const [row] = await this.#read(this.#sql.refusedFind({ id, first, last }))
    return row && { ...toRefused(row), payload: row['payload'] as string | null }
  }

  async markRead(id: string): Promise<void> {
    await this.#runner.change(this.#sql.refusedRead({ id }), 'marking a refused job')
  }

  reopen(lease: Lease, name: string, intent: EffectIntent): Promise<FencedAnswer> {
    const values = {
      ...leaseValues(lease),
      ...intent,
      name,
      facts: intent.facts ?? null,
      referenceHash: referenceHashOf(intent),
    }
    return this.#asOwner(this.#sql.refusedReopen(values), 'changing an effect')
  }

  async #asOwner(statement: PgStatement, doing: string): Promise<FencedAnswer> {
    const result = await this.#runner.write(statement, doing)
    if (result === 'unresolved') return result
    return result.rows.length > 0 ? 'stored' : 'fenced'
  }

  async #read(statement: PgStatement): Promise<readonly Record<string, unknown>[]> {
    return (await withDataIfAllowed(statement, (one) => this.#runner.ask(one, 'listing refused jobs'))).rows
  }
}

function toRefused(row: Record<string, unknown>): RefusedRow {
  const [id, micros] = [String(row['id']), String(row['micros'])]
  return {
    id,
    position: `${micros} ${id}`,
    scope: String(row['scope']),
    kind: String(row['kind']),
    version: Number(row['kind_version']),
    state: row['refused'] as RefusedState,
    reason: row['reason'] as string | null,
    sinceMs: Math.floor(Number(micros) / 1_000),
    ageMs: Math.round(Number(row['age_ms'])),
  }
}
