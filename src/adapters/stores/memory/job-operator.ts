/**
 * What people and webhooks do to leased operations in memory; every act that changes something is audited.
 *
 * @module
 */

import type { Act } from '../../../contracts/store/act.ts'
import {
  type EffectCall,
  type EffectProof,
  type EffectReference,
  type FoundEffect,
  type JobEvent,
  type JobRecord,
  type JobSummary,
  keyInPayload,
  LOOKS_PROVEN,
  NO_RESULT,
  type ResolveAnswer,
  type StepRecord,
} from '../../../contracts/store/job.ts'
import type { NewRecord } from '../../../contracts/store/operation.ts'
import type { OverdueKind } from '../../../contracts/store/overdue.ts'
import type { Unaccounted } from '../../../contracts/store/unaccounted.ts'
import { changed, keysBefore, withStep } from './job-steps.ts'
import type { MemoryJobs } from './jobs.ts'
import { type EffectRow, type JobRow, type MemoryRecords, recordOf, type StepRow } from './records.ts'
import { MemoryUnaccounted } from './unaccounted.ts'

type CallResult = Pick<StepRecord, 'result' | 'resultVersion'>
export type Audit = (act: string, subject: string, who: Act) => void

export class MemoryJobOperator implements Unaccounted {
  readonly #jobs: MemoryJobs
  readonly #audit: Audit
  readonly #unaccounted: MemoryUnaccounted

  constructor(jobs: MemoryJobs, audit: Audit) {
    this.#jobs = jobs
    this.#audit = audit
    this.#unaccounted = new MemoryUnaccounted(() => jobs.now, audit)
  }

  async effect(reference: EffectReference): Promise<FoundEffect | undefined> {
    const { job, step } = this.#effect(reference) ?? {}
    const requestHash = step?.effect?.requestHash
    return job && step && requestHash !== undefined ? { id: job.id, name: step.name, requestHash } : undefined
  }

  async resolveEffect(effect: EffectReference, proof: EffectProof, act: Act): Promise<ResolveAnswer> {
    const found = this.#effect(effect)
    if (found?.step.effect === undefined) return 'notFound'
    const { job, step } = found
    const present = found.step.effect.providerKey
    const key = 'providerKey' in effect ? effect.providerKey : present
    const isFormer = key !== present
    const outcome = this.#records.finished(job.id)?.state
    if (proof.state === 'done') {
      const isOpen = step.state !== 'done' && step.state !== 'refused'
      // It has happened, and the answer that is there speaks of another call, or says that there was none.
      const isOther = step.state === 'refused' || (step.state === 'done' && isFormer)
      if (isOther || (isOpen && (outcome === 'rejected' || (outcome === 'succeeded' && isFormer)))) {
        return this.#note(job, step, { key, applied: true }, act)
      }
    } else if (isFormer) {
      // The key was given up because nothing had happened with it. A later doubt about it ends here.
      const denied = this.#unaccounted.deny(lifeOf(job), { id: job.id, effect: step.name, providerKey: key })
      if (denied) this.#audit('effect.resolve', `${job.id}/${step.name}`, act)
      return denied ? 'resolved' : 'decided'
    }
    const lacksResult = step.state === 'done' && step.resultVersion === NO_RESULT && proof.state === 'done'
    if ((step.state === 'done' && !lacksResult) || step.state === 'refused' || outcome !== undefined) return 'decided'
    const isHeld = this.#jobs.isHeld(job)
    // An answer may overtake the owner's own call; a call that is still on its way can't be proven never to happen.
    if (isHeld && proof.state === 'notApplied') return 'busy'
    const { unused, looks } = found.step.effect
    if (isFormer && !unused && (step.state === 'unknown' || looks < LOOKS_PROVEN)) {
      // The call with the present key may be on its way, or have been applied as well.
      this.#note(job, step, { key: present, applied: false }, act)
    }
    const resolved = resolvedStep(step, found.step.effect, proof, key, this.#jobs.now)
    const detail = `${step.name}: ${proof.state}`
    const isDue = !isHeld && job.state !== 'parked'
    const current = this.#records.job(job.id) ?? job
    this.#jobs.put(withStep(isDue ? this.#due(current) : current, resolved), 'resolved', detail)
    this.#audit('effect.resolve', `${job.id}/${step.name}`, act)
    return 'resolved'
  }

  async resolveCall(call: EffectCall, result: CallResult, act: Act): Promise<ResolveAnswer> {
    const { id, name, requestHash, providerKey, attempt, ageMs } = call
    const job = this.#records.job(id)
    const step = job?.steps.get(name)
    // One that began after the call is a new life of the key.
    const isOther = job === undefined || job.createdAtMs > this.#jobs.now - ageMs
    if (isOther || step?.effect?.requestHash !== requestHash) return 'notFound'
    const { delivery, attempts, answeredAttempt, providerKey: present } = step.effect
    // Only a key that the provider knows makes two calls one effect.
    const isAlone = delivery !== 'keyed' && providerKey === present
    const isOvertaken = attempts > attempt
    const isOthers = answeredAttempt === null ? isOvertaken : answeredAttempt !== attempt
    if (isAlone && step.state === 'done' && isOthers) {
      // What was found by asking may be this call's own.
      return this.#note(job, step, { key: providerKey, applied: answeredAttempt !== null }, act)
    }
    const answer = await this.resolveEffect({ providerKey }, { state: 'done', ...result }, act)
    if (answer === 'resolved') {
      this.#answered(id, name, attempt)
      // No further attempt starts; a later one that was begun may have been applied as well.
      if (isAlone && isOvertaken && isDoubtful(step)) {
        this.#note(this.#records.job(id) ?? job, step, { key: providerKey, applied: false }, act)
      }
    }
    return answer
  }

  #answered(id: string, name: string, answeredAttempt: number): void {
    const job = this.#records.job(id)
    const step = job?.steps.get(name)
    if (job === undefined || step?.effect === undefined) return
    this.#jobs.put(withStep(job, { ...step, effect: { ...step.effect, answeredAttempt } }))
  }

  unaccounted: Unaccounted['unaccounted'] = (limit) => this.#unaccounted.unaccounted(limit)
  accountFor: Unaccounted['accountFor'] = (providerKey, act) => this.#unaccounted.accountFor(providerKey, act)

  #note(
    job: JobRow,
    { name: effect }: StepRow,
    { key: providerKey, applied }: { readonly key: string; readonly applied: boolean },
    act: Act,
  ): 'unaccounted' | 'decided' {
    const { id, scope } = job
    const { isNew, isOpen } = this.#unaccounted.note(lifeOf(job), { id, scope, effect, providerKey, applied })
    if (isNew) {
      this.#jobs.put(job, 'unaccounted', effect)
      this.#audit('effect.unaccounted', `${id}/${effect}`, act)
    }
    return isOpen ? 'unaccounted' : 'decided'
  }

  async resolveOperation(record: NewRecord, act: Act): Promise<ResolveAnswer> {
    if (this.#records.finished(record.id) !== undefined) return 'decided'
    const job = this.#records.unfinished(record.id)
    if (job === undefined) return 'notFound'
    if (this.#jobs.isHeld(job)) return 'busy'
    this.#jobs.put(job, 'resolved', record.notApplied === true ? 'notApplied' : record.state)
    this.#records.keep(record)
    this.#audit('operation.resolve', job.id, act)
    return 'resolved'
  }

  async redrive(id: string, act: Act): Promise<'redriven' | 'notFound' | 'busy'> {
    const job = this.#records.unfinished(id)
    if (job === undefined) return 'notFound'
    if (this.#jobs.isHeld(job)) return 'busy'
    this.#jobs.put({ ...this.#due(job), claims: 0, failures: 0 }, 'redriven', act.reason)
    this.#audit('operation.redrive', job.id, act)
    return 'redriven'
  }

  async list(filter: {
    readonly states: readonly JobRecord['state'][]
    readonly limit: number
    readonly after?: string | undefined
  }): Promise<readonly JobSummary[]> {
    const jobs = this.#records.jobs()
    const inDoubt = filter.states.includes('unknown')
    // The one that `after` names may have been finished since.
    const after = filter.after === undefined ? undefined : this.#records.job(filter.after)
    const isAfter = ({ createdAtMs, id }: JobRow) =>
      after === undefined || createdAtMs > after.createdAtMs || (createdAtMs === after.createdAtMs && id > after.id)
    return jobs
      .filter((job) => isAfter(job) && (filter.states.includes(job.state) || (inDoubt && this.#isLeftOpen(job))))
      .slice(0, filter.limit)
      .map((job) => summaryOf(job, this.#jobs.isHeld(job), this.#jobs.now))
  }

  async overdue(): Promise<readonly OverdueKind[]> {
    const oldest = new Map<string, OverdueKind>()
    for (const { kind, version, dueAtMs } of this.#records.jobs()) {
      if (kind === null || dueAtMs === null || dueAtMs > this.#jobs.now) continue
      const overdueMs = this.#jobs.now - dueAtMs
      const name = `${kind}@${version}`
      if (overdueMs >= (oldest.get(name)?.overdueMs ?? 0)) oldest.set(name, { kind, version, overdueMs })
    }
    return [...oldest.values()]
  }

  async history(id: string): Promise<readonly JobEvent[]> {
    return this.#records.job(id)?.events ?? []
  }

  /** Whether it is a closure that no owner has and no worker takes, and half done, or perhaps so. */
  #isLeftOpen(job: JobRow): boolean {
    if (job.kind !== null || job.state !== 'processing' || this.#jobs.isHeld(job)) return false
    return [...job.steps.values()].some((step) => isDoubtful(step) || (step.state === 'done' && step.type !== 'memo'))
  }

  get #records(): MemoryRecords {
    return this.#jobs.operations.records
  }

  #effect(effect: EffectReference): { readonly job: JobRow; readonly step: StepRow } | undefined {
    if ('providerKey' in effect) {
      for (const job of this.#records.allJobs()) {
        const step = [...job.steps.values()].find((one) => hasKey(one, effect.providerKey))
        if (step !== undefined) return { job, step }
      }
      return undefined
    }
    const job = this.#records.job(effect.id)
    const step = job?.steps.get(effect.name)
    return job === undefined || step === undefined ? undefined : { job, step }
  }

  /** Nobody's, and ready to be taken. */
  #due(job: JobRow): JobRow {
    const dueAtMs = job.kind === null ? null : this.#jobs.now
    return { ...job, state: 'processing', leaseUntilMs: null, dueAtMs }
  }
}

/** Tells one life of an operation's key from the next. */
function lifeOf({ createdAtMs }: JobRow): string {
  return String(createdAtMs)
}

function hasKey({ effect }: StepRow, providerKey: string): boolean {
  return effect !== undefined && (effect.providerKey === providerKey || effect.formerKeys.includes(providerKey))
}

/** From here on the key is the one that the answer belongs to. */
function resolvedStep(step: StepRow, effect: EffectRow, proof: EffectProof, key: string, nowMs: number): StepRow {
  if (proof.state === 'notApplied') {
    return { ...step, state: 'intended', effect: { ...effect, looks: LOOKS_PROVEN, unknownSinceMs: null } }
  }
  const formerKeys = key === effect.providerKey ? effect.formerKeys : keysBefore(effect)
  return changed(step, { ...effect, formerKeys, providerKey: key }, { ...proof, to: proof.state }, nowMs)
}

/** Whether nobody knows if it has happened, once no owner works on it. */
function isDoubtful({ state, effect }: StepRow): boolean {
  return state === 'unknown' || (state === 'intended' && effect !== undefined && effect.looks < LOOKS_PROVEN)
}

function summaryOf(job: JobRow, isHeld: boolean, nowMs: number): JobSummary {
  const { payload, fingerprint: _fingerprint, token: _token, ...told } = recordOf(job, nowMs)
  const unknownEffects = [...job.steps.values()].flatMap((step) => {
    const { name, state, effect } = step
    if (effect === undefined || !isDoubtful(step) || (isHeld && state !== 'unknown')) return []
    const ageMs = nowMs - (effect.unknownSinceMs ?? effect.lastAttemptAtMs ?? nowMs)
    return [{ name, ageMs, providerKey: effect.providerKey }]
  })
  return { ...told, key: keyInPayload(payload), unknownEffects }
}
