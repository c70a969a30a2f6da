/**
 * Leased operations on PostgreSQL.
 *
 * What thousands do at once (claim, enqueue, write a step, complete) goes in groups; the rest is one statement each.
 * How they keep out of each other's way: ./statements.ts.
 *
 * @module
 */

import type { Act } from '../../../../contracts/store/act.ts'
import type {
  ClaimAnswer,
  ClaimableKind,
  DueJob,
  EffectAnswer,
  EffectChange,
  EffectProof,
  EffectReference,
  FencedAnswer,
  FoundEffect,
  JobEvent,
  JobRecord,
  JobStore,
  JobSummary,
  Lease,
  NewJob,
  NewStep,
  OpenStep,
  Release,
  RenewAnswer,
  ResolveAnswer,
  StepRecord,
  TakeOverAnswer,
} from '../../../../contracts/store/job.ts'
import type { EndAnswer, LatestAnswer, ReplaceAnswer } from '../../../../contracts/store/job-replace.ts'
import type { NewRecord } from '../../../../contracts/store/operation.ts'
import type { OverdueKind } from '../../../../contracts/store/overdue.ts'
import type { UnaccountedEffect } from '../../../../contracts/store/unaccounted.ts'
import type { Connections } from '../connection/connections.ts'
import type { PgClient, PgPool } from '../connection/handle.ts'
import { StatementRunner } from '../connection/run.ts'
import type { PostgresSettings } from '../connection/settings.ts'
import { LookupGroup } from '../operation/lookup.ts'
import { GatedTransaction } from '../transaction/gated-transaction.ts'
import { Group } from './group.ts'
import { type InsertAnswer, JobInserts } from './inserts.ts'
import { PostgresJobOperator, type UnfinishedFilter } from './operator.ts'
import { JobRenewals } from './renewals.ts'
import { PostgresJobReplacing } from './replace.ts'
import { fromPrimary, toDueJob, toJob, toStep } from './rows.ts'
import { flagsOf, positionsOf } from './sql.ts'
import { type Completion, type JobStatements, jobStatements } from './statements.ts'
import { BEGIN_STEP, PostgresOpenStep } from './step.ts'
import { type StepStatements, type StepWrite, stepStatements } from './step-statements.ts'

type Told<A> = A | Promise<A>
type StepAnswer = FencedAnswer | 'exists'

/** Letters of the statements over several rows. */
const WRITTEN: Readonly<Record<string, StepAnswer>> = { s: 'stored', e: 'exists' }

export class PostgresJobs<C extends PgClient> implements JobStore<C> {
  readonly #connections: Connections<C>
  readonly #settings: PostgresSettings
  readonly #sql: JobStatements & StepStatements
  readonly #runner: StatementRunner<C>
  readonly #renewals: JobRenewals
  readonly #replacing: PostgresJobReplacing<C>
  readonly #finds: LookupGroup<JobRecord>
  readonly #inserts: JobInserts<C>
  readonly #operator: PostgresJobOperator
  readonly #steps: Group<StepWrite, StepAnswer>
  readonly #completions: Group<Completion, FencedAnswer>

  /** @param poolMax - Most connections of the pool. */
  constructor(pool: PgPool, poolMax: number, connections: Connections<C>, settings: PostgresSettings) {
    this.#connections = connections
    this.#settings = settings
    const { schema } = settings
    this.#sql = { ...jobStatements(schema), ...stepStatements(schema) }
    this.#runner = new StatementRunner(connections, settings)
    this.#renewals = new JobRenewals(pool, poolMax, settings, this.#sql)
    this.#replacing = new PostgresJobReplacing(this.#runner, settings)
    this.#finds = new LookupGroup((ids) => this.#find(ids))
    this.#inserts = new JobInserts(this.#runner, settings, this.#sql)
    this.#operator = new PostgresJobOperator(this.#runner, schema)
    this.#steps = new Group({
      keyOf: ({ lease, step }) => `${lease.id} ${step.name}`,
      sizeOf: ({ step }) => (step.result?.length ?? 0) + (step.effect?.request.length ?? 0),
      run: (items) => this.#writeSteps(items),
    })
    this.#completions = new Group({
      keyOf: ({ lease }) => lease.id,
      sizeOf: ({ record }) => (record.outcome?.length ?? 0) + 2 * (record.response?.byteLength ?? 0),
      run: (items) => this.#complete(items),
    })
  }

  async claim(job: NewJob, leaseMs: number): Promise<ClaimAnswer> {
    const answer = await this.#inserts.insert({ job, leaseMs, delayMs: 0 })
    return answer === 'stored' ? { kind: 'claimed', fence: 1n } : { kind: answer }
  }

  enqueue(job: NewJob, delayMs: number): Promise<InsertAnswer> {
    return this.#inserts.insert({ job, leaseMs: null, delayMs })
  }

  enqueueIn(tx: C, job: NewJob, delayMs: number): Promise<'stored' | 'exists' | 'busy'> {
    return this.#inserts.insertIn(tx, { job, leaseMs: null, delayMs })
  }

  replace(job: NewJob, delayMs: number | null): Promise<ReplaceAnswer> {
    return this.#replacing.replace(job, delayMs)
  }

  replaceIn(tx: C, job: NewJob, delayMs: number | null): Promise<ReplaceAnswer> {
    return this.#replacing.replaceIn(tx, job, delayMs)
  }

  latest(job: NewJob, delayMs: number): Promise<LatestAnswer> {
    return this.#replacing.latest(job, delayMs)
  }

  latestIn(tx: C, job: NewJob, delayMs: number): Promise<LatestAnswer> {
    return this.#replacing.latestIn(tx, job, delayMs)
  }

  end(record: NewRecord, by: string): Promise<EndAnswer> {
    return this.#replacing.end(record, by)
  }

  endIn(tx: C, record: NewRecord, by: string): Promise<EndAnswer> {
    return this.#replacing.endIn(tx, record, by)
  }

  find(id: string): Promise<JobRecord | undefined> {
    return this.#finds.find(id)
  }

  async takeOver(job: {
    readonly id: string
    readonly former: string
    readonly token: string
    readonly leaseMs: number
    readonly claimsMax: number
  }): Promise<TakeOverAnswer> {
    const result = await this.#runner.write(this.#sql.takeOver(job), 'taking over an operation')
    if (result === 'unresolved') return { kind: 'unresolved' }
    const [row] = result.rows
    if (row === undefined) return { kind: 'busy' }
    if (row['state'] === 'parked') return { kind: 'parked' }
    return { kind: 'claimed', fence: BigInt(String(row['fence'])), claims: Number(row['claims']) }
  }

  async claimDue(
    kinds: readonly ClaimableKind[],
    limit: number,
  ): Promise<{
    readonly claimed: readonly DueJob[]
    readonly parked: readonly JobRecord[]
    readonly nextDueInMs: number | null
  }> {
    if (kinds.length === 0) return { claimed: [], parked: [], nextDueInMs: null }
    const { rows } = await this.#runner.ask(this.#sql.claimDue(kinds, limit), 'claiming jobs that are due')
    const taken = rows.filter((row) => row['id'] !== null)
    const claimed = taken.filter((row) => row['state'] === 'processing').map(toDueJob)
    const parked = taken.filter((row) => row['state'] === 'parked').map(toJob)
    const next = rows[0]?.['next_due_in_ms']
    const waits = [
      ...claimed.flatMap(({ dueInMs }) => dueInMs ?? []),
      ...(typeof next === 'number' ? [Math.max(0, next)] : []),
    ]
    return { claimed, parked, nextDueInMs: waits.length === 0 ? null : Math.min(...waits) }
  }

  renew(leases: readonly { readonly lease: Lease; readonly leaseMs: number }[]): Promise<readonly RenewAnswer[]> {
    return this.#renewals.renew(leases)
  }

  async steps(id: string): Promise<readonly StepRecord[]> {
    const doing = 'reading the steps of an operation'
    const { rows } = await this.#runner.ask(this.#sql.steps(id), doing)
    return fromPrimary(rows, 'name', this.#settings).map(toStep)
  }

  async openStep(lease: Lease, { idleTimeoutMs }: { readonly idleTimeoutMs: number }): Promise<OpenStep<C>> {
    const client = await this.#connections.acquire(lease.scope)
    const opening = { begin: BEGIN_STEP, gate: this.#sql.gate(lease, idleTimeoutMs) }
    const transaction = new GatedTransaction(client, this.#connections, opening, this.#settings)
    return new PostgresOpenStep(transaction, lease, this.#sql, this.#settings)
  }

  writeStep(lease: Lease, step: NewStep): Promise<FencedAnswer | 'exists'> {
    return this.#steps.add({ lease, step })
  }

  async changeEffect(lease: Lease, name: string, change: EffectChange): Promise<EffectAnswer> {
    const result = await this.#runner.write(this.#sql.changeEffect(lease, name, change), 'changing an effect')
    if (result === 'unresolved') return 'unresolved'
    const answer = result.rows[0]?.['answer']
    if (answer === 'missing') throw new Error(`operation ${lease.id} has no effect of this name`)
    return answer as EffectAnswer
  }

  complete(lease: Lease, record: NewRecord): Promise<FencedAnswer> {
    return this.#completions.add({ lease, record })
  }

  async release(lease: Lease, release: Release): Promise<FencedAnswer> {
    const result = await this.#runner.write(this.#sql.release(lease, release), 'giving an operation back')
    if (result === 'unresolved') return 'unresolved'
    return result.rows.length === 1 ? 'stored' : 'fenced'
  }

  effect(reference: EffectReference): Promise<FoundEffect | undefined> {
    return this.#operator.effect(reference)
  }

  resolveEffect(effect: EffectReference, proof: EffectProof, act: Act): Promise<ResolveAnswer> {
    return this.#operator.resolveEffect(effect, proof, act)
  }

  resolveCall(...[call, result, act]: Parameters<JobStore<C>['resolveCall']>): Promise<ResolveAnswer> {
    return this.#operator.resolveCall(call, result, act)
  }

  resolveOperation(record: NewRecord, act: Act): Promise<ResolveAnswer> {
    return this.#operator.resolveOperation(record, act)
  }

  redrive(id: string, act: Act): Promise<'redriven' | 'notFound' | 'busy'> {
    return this.#operator.redrive(id, act)
  }

  overdue(): Promise<readonly OverdueKind[]> {
    return this.#operator.overdue()
  }

  unaccounted(limit: number): Promise<readonly UnaccountedEffect[]> {
    return this.#operator.unaccounted(limit)
  }

  accountFor(providerKey: string, act: Act): Promise<'accounted' | 'notFound' | 'busy'> {
    return this.#operator.accountFor(providerKey, act)
  }

  list(filter: UnfinishedFilter): Promise<readonly JobSummary[]> {
    return this.#operator.list(filter)
  }

  history(id: string): Promise<readonly JobEvent[]> {
    return this.#operator.history(id)
  }

  async #find(ids: readonly string[]): Promise<readonly JobRecord[]> {
    const doing = 'finding operations'
    const { rows } = await this.#runner.ask(this.#sql.find(ids), doing)
    return fromPrimary(rows, 'id', this.#settings).map(toJob)
  }

  async #writeSteps(items: readonly StepWrite[]): Promise<readonly Told<StepAnswer>[]> {
    const [only] = items
    if (only !== undefined && items.length === 1) return [await this.#writeStep(only)]
    const result = await this.#runner.write(this.#sql.writeSteps(items), 'storing steps')
    if (result === 'unresolved') return items.map(() => 'unresolved')
    const flags = flagsOf(result)
    // Fenced, or locked at that moment: alone it waits for the row.
    return items.map((item, n) => WRITTEN[flags[n] ?? ''] ?? this.#writeStep(item))
  }

  async #writeStep(item: StepWrite): Promise<StepAnswer> {
    const result = await this.#runner.write(this.#sql.writeStep(item), 'storing a step')
    return result === 'unresolved' ? 'unresolved' : (WRITTEN[flagsOf(result)] ?? 'fenced')
  }

  async #complete(items: readonly Completion[]): Promise<readonly Told<FencedAnswer>[]> {
    const [only] = items
    if (only !== undefined && items.length === 1) return [await this.#completeOne(only)]
    const result = await this.#runner.write(this.#sql.complete(items), 'completing operations')
    if (result === 'unresolved') return items.map(() => 'unresolved')
    const done = positionsOf(result.rows[0]?.['done'])
    // Not theirs, or locked at that moment: alone it waits for the row.
    return items.map((item, n) => (done.has(n + 1) ? 'stored' : this.#completeOne(item)))
  }

  async #completeOne(item: Completion): Promise<FencedAnswer> {
    const result = await this.#runner.write(this.#sql.completeOne(item), 'completing an operation')
    return result === 'unresolved' ? 'unresolved' : result.rows.length === 1 ? 'stored' : 'fenced'
  }
}
