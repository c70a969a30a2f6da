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
import { LOOKS_PROVEN } from '../../../../contracts/store/job.ts'
import type { NewRecord } from '../../../../contracts/store/operation.ts'
import type { Overdue, OverdueKind } from '../../../../contracts/store/overdue.ts'
import type { Unaccounted, UnaccountedEffect } from '../../../../contracts/store/unaccounted.ts'
import type { PgClient, PgStatement } from '../connection/handle.ts'
import type { StatementRunner } from '../connection/run.ts'
import { toEvent, toSummary, toUnaccounted } from './rows.ts'
import { ageMs, CLOCK, prepared, RECORD, valued } from './sql.ts'

type CallResult = Pick<StepRecord, 'result' | 'resultVersion'>

export interface UnfinishedFilter {
  readonly states: readonly JobRecord['state'][]
  readonly limit: number
  readonly after?: string | undefined
}

export class PostgresJobOperator implements Unaccounted, Overdue {
  readonly #runner: StatementRunner<PgClient>
  readonly #sql: JobOperatorStatements

  /** @param schema - The quoted identifier. */
  constructor(runner: StatementRunner<PgClient>, schema: string) {
    this.#runner = runner
    this.#sql = jobOperatorStatements(schema)
  }

  async effect(reference: EffectReference): Promise<FoundEffect | undefined> {
    const statement = 'id' in reference ? this.#sql.effect(reference) : this.#sql.effectOfKey(reference.providerKey)
    const [row] = (await this.#runner.ask(statement, 'finding an effect')).rows
    return row && { id: String(row['id']), name: String(row['name']), requestHash: String(row['request_hash']) }
  }

  async resolveEffect(effect: EffectReference, proof: EffectProof, act: Act): Promise<ResolveAnswer> {
    const statement = this.#sql.resolveEffect(effect, proof, act)
    return (await this.#runner.act(statement, 'resolving an effect')) as ResolveAnswer
  }

  async resolveCall(call: EffectCall, result: CallResult, act: Act): Promise<ResolveAnswer> {
    return (await this.#runner.act(this.#sql.resolveCall(call, result, act), 'resolving a call')) as ResolveAnswer
  }

  async resolveOperation(record: NewRecord, act: Act): Promise<ResolveAnswer> {
    const statement = this.#sql.resolveOperation(record, act)
    return (await this.#runner.act(statement, 'resolving an operation')) as ResolveAnswer
  }

  async redrive(id: string, act: Act): Promise<'redriven' | 'notFound' | 'busy'> {
    const answer = await this.#runner.act(this.#sql.redrive(id, act), 'redriving an operation')
    return answer as 'redriven' | 'notFound' | 'busy'
  }

  async list(filter: UnfinishedFilter): Promise<readonly JobSummary[]> {
    const { rows } = await this.#runner.ask(this.#sql.list(filter), 'listing operations')
    return rows.map(toSummary)
  }

  async unaccounted(limit: number): Promise<readonly UnaccountedEffect[]> {
    const { rows } = await this.#runner.ask(this.#sql.unaccounted(limit), 'listing effects')
    return rows.map(toUnaccounted)
  }

  async accountFor(providerKey: string, act: Act): Promise<'accounted' | 'notFound' | 'busy'> {
    const answer = await this.#runner.act(this.#sql.accountFor(providerKey, act), 'accounting for an effect')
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
    const { rows } = await this.#runner.ask(this.#sql.history(id), 'reading the history of an operation')
    return rows.map(toEvent)
  }
}

/** The SQL of one schema; `schema` is the quoted identifier. */
export function jobOperatorStatements(schema: string): JobOperatorStatements {
  const operation = `${schema}.operation`
  const step = `${schema}.step`
  const state = `${schema}.operation_state`
  const made = (name: string, body: string, columns?: readonly string[]) => prepared(schema, name, body, columns)

  const free = (one: string): string => `coalesce(${one}.lease_until <= ${CLOCK}, true)`
  /** A closure that no owner has and no worker takes: what it leaves open is open until somebody calls again. */
  const left = (one: string): string => `${one}.kind is null and ${one}.state = 'processing' and ${free(one)}`
  // Selected one by one: with `exists` the planner may read all steps that there are.
  const doubtful = `(s.state = 'unknown' or s.state = 'intended' and s.looks < ${LOOKS_PROVEN})`
  /** With such a step the operation is half done. */
  const happened = `s.type <> 'memo' and s.state <> 'refused' and (s.state <> 'intended' or s.looks < ${LOOKS_PROVEN})`
  const list = made(
    'list',
    // sql-built: texts of this file and of job-sql.ts only; every value is a parameter.
    `select ${RECORD}, (select pg_catalog.json_agg(pg_catalog.json_build_object('name', s.name, 'ageMs', ` +
      `${ageMs('coalesce(s.unknown_since, s.last_attempt_at)')}, 'providerKey', s.provider_key) ` +
      `order by s.position) from ${step} s ` +
      `where s.operation_id = o.id and ${doubtful} and (s.state = 'unknown' or ${free('o')})) as unknown_effects ` +
      `from (select s.state, false as is_left from pg_catalog.unnest($1::${state}[]) s (state) union all ` +
      `select 'processing', true where 'unknown' = any($1::${state}[]) and 'processing' <> all($1::${state}[])) w ` +
      `cross join lateral (select i.* from ${operation} i where i.expires_at = 'infinity' and i.state = w.state ` +
      `and (not w.is_left or ${left('i')} and (select true from ${step} s where s.operation_id = i.id and ${happened} limit 1)) ` +
      `and (i.created_at, i.id) > ` +
      `(coalesce((select a.created_at from ${operation} a where a.id = $3::uuid), '-infinity'), ` +
      `coalesce($3::uuid, '00000000-0000-0000-0000-000000000000')) order by i.created_at, i.id limit $2::integer) o ` +
      `order by o.created_at, o.id limit $2::integer`,
  )
  const history = made(
    'history',
    // sql-built: texts of this file and of job-sql.ts only; every value is a parameter.
    `select (extract(epoch from at) * 1000)::float8 as at_ms, fence, event, detail from ${schema}.job_event ` +
      `where operation_id = $1::uuid order by seq`,
  )
  const unaccounted = made(
    'unaccounted',
    // sql-built: texts of this file and of job-sql.ts only; every value is a parameter.
    `select operation_id, scope, name, provider_key, applied, ${ageMs('found_at')} as age_ms from ${schema}.unaccounted ` +
      `where accounted_at is null order by found_at limit $1::integer`,
  )

  // From each kind and version to the next one in the index: the jobs in between are not read.
  const waiting = (behind: string): string =>
    `select o.kind, o.kind_version, o.due_at from ${operation} o where o.due_at is not null ${behind} ` +
    `order by o.kind, o.kind_version, o.due_at limit 1`
  const [first, next] = [waiting(''), waiting('and (o.kind, o.kind_version) > (w.kind, w.kind_version)')]
  const overdue = made(
    'overdue',
    // sql-built: texts of this file and of job-sql.ts only; every value is a parameter.
    `with recursive w as ((${first}) union all select n.* from w cross join lateral (${next}) n) ` +
      `select w.kind, w.kind_version, ${ageMs('w.due_at')} as overdue_ms from w where w.due_at <= ${CLOCK}`,
  )

  const found = 's.operation_id as id, s.name, s.request_hash'
  const effect = made(
    'effect',
    // sql-built: texts of this file and of job-sql.ts only; every value is a parameter.
    `select ${found} from ${step} s where s.operation_id = $1::uuid and s.name = $2::text and s.delivery is not null`,
  )
  const newest = (given: string): string =>
    `(select ${found} from ${step} s where ${given} order by s.created_at desc limit 1)`
  const effectOfKey = made(
    'effect_of_key',
    // sql-built: texts of this file and of job-sql.ts only; every value is a parameter.
    `select * from (${newest('s.provider_key = $1::text')} union all ${newest('s.former_keys @> array[$1::text]')}) f limit 1`,
  )

  return {
    effect: ({ id, name }) => valued(effect, [id, name]),
    effectOfKey: (providerKey) => valued(effectOfKey, [providerKey]),
    overdue: () => valued(overdue, []),
    unaccounted: (limit) => valued(unaccounted, [limit]),
    accountFor: (providerKey, act) => ({
      text: `/* effectively-once:job.effect_account */ select ${schema}.effect_account($1::text, $2::text, $3::text) as answer`,
      values: [providerKey, act.actor, act.reason],
    }),
    list: ({ states, limit, after }) => valued(list, [states, limit, after ?? null]),
    history: (id) => valued(history, [id]),
    resolveEffect: (reference, proof, act) => ({
      text:
        `/* effectively-once:job.effect_resolve */ select ${schema}.effect_resolve($1::uuid, $2::text, $3::text, $4::text, ` +
        `$5::text, $6::integer, $7::text, $8::text) as answer`,
      values: [
        'id' in reference ? reference.id : null,
        'id' in reference ? reference.name : null,
        'id' in reference ? null : reference.providerKey,
        proof.state,
        proof.state === 'notApplied' ? null : proof.result,
        proof.state === 'notApplied' ? null : proof.resultVersion,
        act.actor,
        act.reason,
      ],
    }),
    resolveCall: ({ id, name, requestHash, providerKey, attempt, ageMs: callMs }, { result, resultVersion }, act) => ({
      text:
        `/* effectively-once:job.effect_answer */ select ${schema}.effect_answer($1::uuid, $2::text, $3::text, $4::text, ` +
        `$5::integer, $6::bigint, $7::text, $8::integer, $9::text, $10::text) as answer`,
      values: [id, name, requestHash, providerKey, attempt, callMs, result, resultVersion, act.actor, act.reason],
    }),
    resolveOperation: (record, act) => ({
      text:
        `/* effectively-once:job.resolve */ select ${schema}.job_resolve($1::uuid, $2::uuid, $3::${state}, $4::boolean, ` +
        `$5::integer, $6::text, $7::bigint, $8::bytea, $9::bigint, $10::text, $11::text) as answer`,
      values: [
        record.id,
        record.token,
        record.state,
        record.notApplied ?? null,
        record.outcomeVersion,
        record.outcome,
        record.retentionMs,
        record.response ?? null,
        record.responseRetentionMs ?? null,
        act.actor,
        act.reason,
      ],
    }),
    redrive: (id, act) => ({
      text: `/* effectively-once:job.redrive */ select ${schema}.job_redrive($1::uuid, $2::text, $3::text) as answer`,
      values: [id, act.actor, act.reason],
    }),
  }
}

export interface JobOperatorStatements {
  effect(reference: { readonly id: string; readonly name: string }): PgStatement
  effectOfKey(providerKey: string): PgStatement
  overdue(): PgStatement
  unaccounted(limit: number): PgStatement
  accountFor(providerKey: string, act: Act): PgStatement
  list(filter: UnfinishedFilter): PgStatement
  history(id: string): PgStatement
  resolveEffect(reference: EffectReference, proof: EffectProof, act: Act): PgStatement
  resolveCall(call: EffectCall, result: CallResult, act: Act): PgStatement
  resolveOperation(record: NewRecord, act: Act): PgStatement
  redrive(id: string, act: Act): PgStatement
}
