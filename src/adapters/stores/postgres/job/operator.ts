/**
 * What people and webhooks do to leased operations. Every act writes its audit row in its own transaction.
 *
 * @module
 */

import type { Act } from '../../../../contracts/store/act.ts'
import type {
  EffectCall,
  EffectProof,
  EffectReference,
  FoundEffect,
  JobEvent,
  JobRecord,
  JobSummary,
  ResolveAnswer,
  StepRecord,
} from '../../../../contracts/store/job.ts'
import type { NewRecord } from '../../../../contracts/store/operation.ts'
import type { Overdue, OverdueKind } from '../../../../contracts/store/overdue.ts'
import type { Unaccounted, UnaccountedEffect } from '../../../../contracts/store/unaccounted.ts'
import type { PgClient } from '../connection/handle.ts'
import type { StatementRunner } from '../connection/run.ts'
import { type Statements, statements } from './operator.sql.ts'
import { toEvent, toSummary, toUnaccounted } from './rows.ts'

type CallResult = Pick<StepRecord, 'result' | 'resultVersion'>

interface UnfinishedFilter {
  readonly states: readonly JobRecord['state'][]
  readonly limit: number
  readonly after?: string | undefined
}

export class PostgresJobOperator implements Unaccounted, Overdue {
  readonly #runner: StatementRunner<PgClient>
  readonly #sql: Statements

  /** @param schema - The quoted identifier. */
  constructor(runner: StatementRunner<PgClient>, schema: string) {
    this.#runner = runner
    this.#sql = statements(schema)
  }

  async effect(reference: EffectReference): Promise<FoundEffect | undefined> {
    const statement = 'id' in reference ? this.#sql.effect(reference) : this.#sql.effectOfKey(reference)
    const [row] = (await this.#runner.ask(statement, 'finding an effect')).rows
    return row && { id: String(row['id']), name: String(row['name']), requestHash: String(row['request_hash']) }
  }

  async resolveEffect(effect: EffectReference, proof: EffectProof, act: Act): Promise<ResolveAnswer> {
    const statement = this.#sql.effectResolve({
      id: null,
      name: null,
      providerKey: null,
      result: null,
      resultVersion: null,
      ...effect,
      ...proof,
      actor: act.actor,
      reason: act.reason,
    })
    return (await this.#runner.act(statement, 'resolving an effect')) as ResolveAnswer
  }

  async resolveCall(call: EffectCall, result: CallResult, act: Act): Promise<ResolveAnswer> {
    return (await this.#runner.act(
      this.#sql.effectAnswer({ ...act, ...call, ...result }),
      'resolving a call',
    )) as ResolveAnswer
  }

  async resolveOperation(record: NewRecord, { actor, reason }: Act): Promise<ResolveAnswer> {
    const { notApplied = null, response = null, responseRetentionMs: responseMs = null } = record
    const statement = this.#sql.resolve({ ...record, notApplied, response, responseMs, actor, reason })
    return (await this.#runner.act(statement, 'resolving an operation')) as ResolveAnswer
  }

  async redrive(id: string, { actor, reason }: Act): Promise<'redriven' | 'notFound' | 'busy'> {
    const answer = await this.#runner.act(this.#sql.redrive({ id, actor, reason }), 'redriving an operation')
    return answer as 'redriven' | 'notFound' | 'busy'
  }

  async list({ states, limit, after }: UnfinishedFilter): Promise<readonly JobSummary[]> {
    const { rows } = await this.#runner.ask(
      this.#sql.list({ states, limit, after: after ?? null }),
      'listing operations',
    )
    return rows.map(toSummary)
  }

  async unaccounted(limit: number): Promise<readonly UnaccountedEffect[]> {
    const { rows } = await this.#runner.ask(this.#sql.unaccounted({ limit }), 'listing effects')
    return rows.map(toUnaccounted)
  }

  async accountFor(providerKey: string, { actor, reason }: Act): Promise<'accounted' | 'notFound' | 'busy'> {
    const answer = await this.#runner.act(
      this.#sql.effectAccount({ providerKey, actor, reason }),
      'accounting for an effect',
    )
    return answer as 'accounted' | 'notFound' | 'busy'
  }

  async overdue(): Promise<readonly OverdueKind[]> {
    const { rows } = await this.#runner.ask(this.#sql.overdue(), 'looking for jobs that nobody takes')
    return rows.map((row) => ({
      kind: String(row['kind']),
      version: Number(row['kind_version']),
      overdueMs: Number(row['overdue_ms']),
    }))
  }

  async history(id: string): Promise<readonly JobEvent[]> {
    const { rows } = await this.#runner.ask(this.#sql.history({ id }), 'reading the history of an operation')
    return rows.map(toEvent)
  }
}
