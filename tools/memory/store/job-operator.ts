/**
 * Acts of operators and webhooks on leased operations in memory. Every change is audited.
 *
 * @module
 */

import type { Act, PartAct, ProofAct, VersionedAct } from '../../../src/contracts/store/admin-act.ts'
import type { Unaccounted } from '../../../src/contracts/store/effect/unaccounted-calls.ts'
import type { HandOver } from '../../../src/contracts/store/job/hand-over-to-workers.ts'
import {
  type CallFinding,
  type EffectCall,
  type EffectProof,
  type EffectReference,
  type FoundEffect,
  type JobEvent,
  type JobRecord,
  type JobSummary,
  NO_RESULT,
  REJECTION_STEP,
  type ResolveAnswer,
  type StepRecord,
} from '../../../src/contracts/store/job/job-store.ts'
import type { OverdueKind } from '../../../src/contracts/store/job/overdue.ts'
import type { NewRecord } from '../../../src/contracts/store/operation/operation-store.ts'
import { idHashOf } from '../../../src/contracts/store/rules/call-hashes.ts'
import { isCancelled } from '../../../src/contracts/store/rules/cancel.ts'
import {
  type EffectFacts,
  isCallOf,
  isInDoubt,
  isUndoable,
  type ProvenCall,
  type Resolution,
  resolutionOf,
} from '../../../src/contracts/store/rules/effect-resolution.ts'
import { ATTEMPT_ENDS, summaryIn } from '../../../src/contracts/store/rules/failure-text.ts'
import { keyInPayload } from '../../../src/contracts/store/rules/job-key-in-payload.ts'
import { isGivenUp } from '../../../src/contracts/store/rules/repair.ts'
import {
  type EffectRow,
  listedStepRow,
  provenStepRow,
  type StepRow,
  unknownEffectsOf,
} from '../../../src/contracts/store/rules/step-row-transitions.ts'
import { hasChanged, isStale } from './evidence.ts'
import { withStep } from './job-steps.ts'
import type { JobTable } from './job-table.ts'
import { type JobRow, recordOf } from './records.ts'
import type { Audit, MemoryUnaccounted } from './unaccounted.ts'
import { undoLogOf } from './undo-log.ts'
import { rememberJob } from './undoings.ts'

type Located = Readonly<{ job: JobRow; step: StepRow; effect: EffectRow; facts: EffectFacts }>
type CallResult = Pick<StepRecord, 'result' | 'resultVersion'>

export class MemoryJobOperator implements Unaccounted {
  readonly #table: JobTable
  readonly #audit: Audit
  readonly #unaccounted: MemoryUnaccounted

  constructor(table: JobTable, audit: Audit) {
    this.#table = table
    this.#audit = audit
    this.#unaccounted = table.unaccounted
  }

  clear(): void {
    this.#unaccounted.clear()
  }

  get table(): JobTable {
    return this.#table
  }

  async effect(reference: EffectReference): Promise<FoundEffect | undefined> {
    const found = this.#effect(reference)
    if (found === undefined) return undefined
    const shared = this.#isShared(reference) && { isShared: true }
    const repeated = found.effect.attempts > 1 && { isRepeated: true }
    return { id: found.job.id, name: found.step.name, requestHash: found.effect.requestHash, ...shared, ...repeated }
  }

  async resolveEffect(reference: EffectReference, proof: EffectProof, act: ProofAct): Promise<ResolveAnswer> {
    const found = this.#effect(reference)
    if (found === undefined) return 'notFound'
    if (this.#isShared(reference)) return 'ambiguous'
    if (hasChanged(this.#table.records, found.job.id, act)) return 'busy'
    const { providerKey } = 'providerKey' in reference ? reference : found.effect
    if ('providerKey' in reference && proof.state === 'done') this.#keepProof(found, proof, { providerKey }, act)
    return this.#resolve(found, proof, { providerKey }, act)
  }

  async resolveCall(call: EffectCall, result: CallResult, act: Act): Promise<ResolveAnswer> {
    const found = this.#effect({ id: call.id, name: call.name })
    if (found === undefined || !isCallOf(found.facts, call)) return 'notFound'
    this.#keepProof(found, result, call, act)
    return this.#resolve(found, { ...result, state: 'done' }, call, act)
  }

  /** @internal */
  async reportCall(call: EffectCall, finding: CallFinding, act: ProofAct): Promise<ResolveAnswer> {
    const found = this.#effect({ id: call.id, name: call.name })
    if (found === undefined || !isCallOf(found.facts, call)) return 'notFound'
    return this.#resolve(found, { state: 'notApplied' }, { ...call, finding }, act)
  }

  /** Writes a proof that gets `decided` into the states that undo would restore. */
  #keepProof({ job, step, effect, facts }: Located, proof: CallResult, call: ProvenCall, act: Act): void {
    const { records, operations } = this.#table
    const { verdict } = resolutionOf(facts, { ...proof, state: 'done' }, call)
    if (verdict !== 'decided' || records.isFinal(job.id)) return
    const log = undoLogOf(operations.database)
    const ofCall = log.formerJobs(`${job.id}/${step.name}`)
    const isOpen = step.state !== 'done' || step.resultVersion === NO_RESULT
    const isOverruled = isOpen
      ? records.provisional.has(job.id)
      : ofCall.some((former) => former.job.fence === job.fence && (former.actor ?? act.actor) !== act.actor)
    if (!isOverruled) return
    const proven: StepRow = {
      ...step,
      state: 'done',
      result: proof.result,
      resultVersion: proof.resultVersion,
      idHash: idHashOf(proof),
      effect: { ...effect, unknownSinceMs: null },
    }
    if (isOpen) this.#table.put(withStep(job, proven))
    for (const former of ofCall) former.actor = undefined
    for (const former of [...ofCall, ...log.formerJobs(job.id)]) {
      former.job = withStep(former.job.state === 'parked' ? former.job : this.#due(former.job), proven)
    }
    this.#audit('effect.confirm', `${job.id}/${step.name}`, act)
  }

  #resolve({ job, step, effect, facts }: Located, proof: EffectProof, call: ProvenCall, act: ProofAct): ResolveAnswer {
    const { verdict, ...listing } = resolutionOf(facts, proof, call)
    if (verdict === 'busy') return verdict
    const answer = this.#note(job, step, listing, act)
    if (verdict === 'store') {
      const next = withStep(
        this.#table.records.job(job.id) ?? job,
        provenStepRow(step, effect, facts, proof, call, act),
      )
      const isDue = facts.operation === 'free' && job.state !== 'parked'
      this.#table.put(isDue ? this.#due(next, act.delayMs) : next, 'resolved', `${step.name}: ${proof.state}`)
      if (isUndoable(facts, act)) rememberJob(this.#table, 'effect.resolve', `${job.id}/${step.name}`, job, act.actor)
    } else {
      const entry = { id: job.id, effect: step.name, providerKey: call.providerKey }
      if (verdict !== 'unlist' || !this.#unaccounted.deny(lifeOf(job), entry)) return answer
    }
    this.#audit('effect.resolve', `${job.id}/${step.name}`, act)
    return 'resolved'
  }

  unaccounted: Unaccounted['unaccounted'] = (limit) => this.#unaccounted.unaccounted(limit)
  accountFor: Unaccounted['accountFor'] = async (providerKey, act) =>
    isStale(this.table.records, act) ? 'busy' : await this.#unaccounted.accountFor(providerKey, act)

  #note(
    job: JobRow,
    step: StepRow,
    { listed, extraHash }: Omit<Resolution, 'verdict'>,
    act: Act,
  ): 'unaccounted' | 'decided' {
    if (listed === undefined) return 'decided'
    const withNewId = listedStepRow(step, extraHash)
    const entry = { id: job.id, scope: job.scope, effect: step.name, ...listed }
    const { isNew, isOpen } = this.#unaccounted.note(lifeOf(job), entry, withNewId !== undefined)
    if (isNew) {
      this.#table.put(withStep(job, withNewId ?? step), 'unaccounted', step.name)
      this.#audit('effect.unaccounted', `${job.id}/${step.name}`, act)
    }
    return isOpen ? 'unaccounted' : 'decided'
  }

  async resolveOperation(record: NewRecord, act: Act): Promise<ResolveAnswer> {
    if (this.#table.records.finished(record.id) !== undefined) return 'decided'
    const job = this.#table.records.unfinished(record.id)
    if (job === undefined) return 'notFound'
    if (this.#table.isHeld(job)) return 'busy'
    if (isTooLate(job, record)) return 'decided'
    this.#table.put(job, 'resolved', record.notApplied === true ? 'notApplied' : record.state)
    this.#table.finish(job, record, 'resolved')
    this.#audit('operation.resolve', job.id, act)
    return 'resolved'
  }

  async redrive(id: string, act: Act): Promise<'redriven' | 'notFound' | 'busy'> {
    const job = this.#table.records.unfinished(id)
    if (job === undefined) return 'notFound'
    if (this.#table.isHeld(job)) return 'busy'
    this.#table.put({ ...this.#due(job), claims: 0, failures: 0 }, 'redriven', act.reason)
    this.#audit('operation.redrive', job.id, act)
    return 'redriven'
  }

  protected acceptChanged(id: string, act: PartAct): 'accepted' | 'busy' {
    const job = this.#table.records.unfinished(id)
    if (job === undefined || isStale(this.#table.records, act)) return 'busy'
    const steps = new Map(job.steps)
    for (const [name, step] of steps)
      if (step.effect) steps.set(name, { ...step, effect: { ...step.effect, mayChange: true } })
    this.#table.put({ ...job, steps })
    this.#audit('operation.acceptChanged', id, act)
    return 'accepted'
  }

  async handOver({ id, token, kind, payload }: HandOver, act: VersionedAct): Promise<'queued' | 'busy'> {
    const job = this.#table.records.unfinished(id)
    if (job?.token !== token || this.#table.isHeld(job) || hasChanged(this.#table.records, id, act)) return 'busy'
    rememberJob(this.#table, 'operation.finish', id, job)
    this.#table.put({ ...this.#due(job), kind, payload, claims: 0, failures: 0, reason: null }, 'redriven', kind)
    this.#audit('operation.finish', id, act)
    return 'queued'
  }

  async list(filter: {
    readonly states: readonly JobRecord['state'][]
    readonly limit: number
    readonly after?: string | undefined
  }): Promise<readonly JobSummary[]> {
    const jobs = this.#table.records.jobs()
    const inDoubt = filter.states.includes('unknown')
    // The one that `after` names may have been finished since.
    const after = filter.after === undefined ? undefined : this.#table.records.job(filter.after)
    const isAfter = ({ createdAtMs, id }: JobRow) =>
      after === undefined || createdAtMs > after.createdAtMs || (createdAtMs === after.createdAtMs && id > after.id)
    return jobs
      .filter((job) => isAfter(job) && (filter.states.includes(job.state) || (inDoubt && this.#isLeftOpen(job))))
      .slice(0, filter.limit)
      .map((job) => summaryOf(job, this.#table.isHeld(job), this.#table.now))
  }

  async overdue(): Promise<readonly OverdueKind[]> {
    const oldest = new Map<string, OverdueKind>()
    for (const { kind, version, dueAtMs } of this.#table.records.jobs()) {
      if (kind === null || dueAtMs === null || dueAtMs > this.#table.now) continue
      const overdueMs = this.#table.now - dueAtMs
      const name = `${kind}@${version}`
      if (overdueMs >= (oldest.get(name)?.overdueMs ?? 0)) oldest.set(name, { kind, version, overdueMs })
    }
    return [...oldest.values()]
  }

  async lastEnds(ids: readonly string[]): Promise<ReadonlyMap<string, string>> {
    const endOf = (id: string) =>
      this.#table.records.job(id)?.events.findLast(({ event }) => ATTEMPT_ENDS.includes(event))
    return new Map(ids.map((id) => [id, summaryIn(endOf(id)?.detail ?? '')]))
  }

  async history(id: string): Promise<readonly JobEvent[]> {
    return this.#table.records.job(id)?.events ?? []
  }

  /** A closure without an owner that is, or may be, half done. No worker will take it. */
  #isLeftOpen(job: JobRow): boolean {
    if (job.dueAtMs !== null || job.state !== 'processing' || this.#table.isHeld(job)) return false
    return [...job.steps.values()].some(
      ({ state, type, effect }) =>
        isInDoubt(state, effect?.looks) || (type !== 'memo' && (state === 'done' || isGivenUp(job))),
    )
  }

  #isShared(reference: EffectReference): boolean {
    if (!('providerKey' in reference) || reference.of !== undefined) return false
    const { providerKey } = reference
    const steps = this.#table.records.allJobs().flatMap((job) => [...job.steps.values()])
    return steps.filter((step) => hasKey(step, providerKey)).length > 1
  }

  #effect(reference: EffectReference): Located | undefined {
    if ('providerKey' in reference && reference.of !== undefined) return this.#effect(reference.of)
    const stepOf = ({ steps }: JobRow) =>
      'providerKey' in reference
        ? [...steps.values()].find((one) => hasKey(one, reference.providerKey))
        : steps.get(reference.name)
    const job =
      'providerKey' in reference ? this.#table.records.allJobs().find(stepOf) : this.#table.records.job(reference.id)
    const step = job && stepOf(job)
    if (job === undefined || step?.effect === undefined) return undefined
    const { effect } = step
    const operation = this.#table.records.finished(job.id)?.state ?? (this.#table.isHeld(job) ? 'held' : 'free')
    const operationAgeMs = this.#table.now - job.createdAtMs
    const life = { operationAgeMs, operationToken: job.token, operationFence: job.fence }
    return { job, step, effect, facts: { ...step, ...effect, operation, ...life } }
  }

  /** The job without a lease, and due after the delay. */
  #due(job: JobRow, delayMs = 0): JobRow {
    return { ...job, state: 'processing', leaseUntilMs: null, dueAtMs: this.#table.now + delayMs }
  }
}

/** An operation that is to be compensated cannot succeed. */
export function isTooLate(job: JobRow, { state }: NewRecord): boolean {
  return state === 'succeeded' && (isCancelled(job) || job.steps.has(REJECTION_STEP))
}

/** Distinguishes an operation from a later one that reuses its expired key. */
function lifeOf({ createdAtMs }: JobRow): string {
  return String(createdAtMs)
}

function hasKey({ effect }: StepRow, providerKey: string): boolean {
  return effect !== undefined && (effect.providerKey === providerKey || effect.formerKeys.includes(providerKey))
}

function summaryOf(job: JobRow, isHeld: boolean, nowMs: number): JobSummary {
  const {
    payload,
    fingerprint: _fingerprint,
    token: _token,
    trace: _trace,
    excused: _excused,
    ...visible
  } = recordOf(job, nowMs)
  const unknownEffects = unknownEffectsOf([...job.steps.values()], isHeld, nowMs)
  return { ...visible, key: keyInPayload(payload), unknownEffects }
}
