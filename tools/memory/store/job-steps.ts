/**
 * Steps in memory: every write compares the lease, and a step's writes commit together with the step.
 *
 * @module
 */

import type {
  EffectAnswer,
  EffectChange,
  EffectIntent,
  FencedAnswer,
  Lease,
  NewStep,
  StepRecord,
  StepTransaction,
  StoredEffect,
} from '../../../src/contracts/store/job.ts'
import type { MemoryTx } from './database.ts'
import type { JobTable } from './job-table.ts'
import type { EffectRow, JobRow, StepRow } from './records.ts'
import { MemoryGuardedTransaction } from './transaction.ts'

export class MemorySteps {
  readonly #table: JobTable

  constructor(table: JobTable) {
    this.#table = table
  }

  async steps(id: string): Promise<readonly StepRecord[]> {
    const job = this.#table.records.job(id)
    return [...(job?.steps.values() ?? [])]
      .sort((one, other) => one.position - other.position)
      .map(({ effect, ...step }) =>
        effect === undefined ? step : { ...step, effect: effectOf(effect, step.state === 'unknown', this.#table.now) },
      )
  }

  async openGuarded(lease: Lease): Promise<StepTransaction<MemoryTx>> {
    return new MemoryGuardedTransaction(this.#table.operations, {
      ask: () => (this.#table.writable(lease) === 'fenced' ? 'fenced' : 'held'),
      record: (step: NewStep) => {
        const answer = this.add(lease, step)
        if (answer === 'stored') return 'committed'
        // Another transaction has locked the job.
        return answer === 'unresolved' ? 'conflict' : answer
      },
    })
  }

  async writeStep(lease: Lease, step: NewStep): Promise<FencedAnswer | 'exists'> {
    return this.add(lease, step)
  }

  async changeEffect(lease: Lease, name: string, change: EffectChange): Promise<EffectAnswer> {
    const job = this.#table.writable(lease)
    if (typeof job === 'string') return job
    const step = job.steps.get(name)
    if (step?.effect === undefined) throw new Error(`operation ${lease.id} has no effect of this name`)
    if (step.state === 'done' || step.state === 'refused') return 'decided'
    if (change.to === 'attempt' && !step.effect.unused && change.keyAgeMaxMs !== null) {
      if (this.#table.now - step.effect.firstAttemptAtMs > change.keyAgeMaxMs) return 'expired'
    }
    const isAnswered = change.to === 'done' || change.to === 'refused'
    const effect = isAnswered ? withoutRequest(step.effect) : step.effect
    this.#table.put(withStep(job, { ...changed(step, effect, change, this.#table.now), fence: lease.fence }))
    return 'stored'
  }

  /** Adds a step that is not there yet. */
  add(lease: Lease, step: NewStep): FencedAnswer | 'exists' {
    const job = this.#table.writable(lease)
    if (typeof job === 'string') return job
    if (job.steps.has(step.name)) return 'exists'
    const { effect, ...rest } = step
    const row = { ...rest, fence: lease.fence }
    const { now } = this.#table
    const added = effect === undefined ? row : { ...row, effect: firstAttempt(step, effect, now) }
    this.#table.put({ ...withStep(job, added), steppedAtMs: now })
    return 'stored'
  }
}

export function withStep(job: JobRow, step: StepRow): JobRow {
  return { ...job, steps: new Map(job.steps).set(step.name, step) }
}

/** The effect with a new state. */
function changed(step: StepRow, effect: EffectRow, change: EffectChange, nowMs: number): StepRow {
  switch (change.to) {
    case 'attempt': {
      const firstAttemptAtMs = effect.unused ? nowMs : effect.firstAttemptAtMs
      const started = { unused: false, firstAttemptAtMs, lastAttemptAtMs: nowMs }
      const counted = { attempts: Math.max(effect.attempts, change.attempt), looks: 0 }
      // The doubt keeps its age, unless the last look ended it.
      const unknownSinceMs = effect.looks > 0 ? null : effect.unknownSinceMs
      return { ...step, state: 'intended', effect: { ...effect, ...started, ...counted, unknownSinceMs } }
    }
    case 'newKey': {
      const { providerKey } = change
      const keyGeneration = effect.keyGeneration + 1
      const fresh = { providerKey, keyGeneration, looks: 0, unused: true, unknownSinceMs: null }
      const formerKeys = keysBefore(effect)
      return { ...step, state: 'intended', effect: { ...effect, ...fresh, formerKeys } }
    }
    case 'looked':
      return { ...step, effect: { ...effect, looks: change.looks } }
    case 'unknown':
      return { ...step, state: 'unknown', effect: { ...effect, unknownSinceMs: effect.unknownSinceMs ?? nowMs } }
    case 'done':
    case 'refused': {
      const { to: state, result, resultVersion, attempt: answeredAttempt = null } = change
      return { ...step, state, result, resultVersion, effect: { ...effect, answeredAttempt, unknownSinceMs: null } }
    }
  }
}

/** The keys that were sent so far: one without an attempt was not. */
export function keysBefore({ formerKeys, providerKey, unused }: EffectRow): readonly string[] {
  return unused ? formerKeys : [...formerKeys, providerKey]
}

function withoutRequest<E extends EffectIntent>(effect: E): E {
  return { ...effect, request: 'null' }
}

function firstAttempt({ state }: NewStep, intent: EffectIntent, nowMs: number): EffectRow {
  const counts = { attempts: 1, keyGeneration: 0, looks: 0, unused: false, formerKeys: [], answeredAttempt: null }
  const unknownSinceMs = state === 'unknown' ? nowMs : null
  const isAnswered = state === 'done' || state === 'refused'
  const kept = isAnswered ? withoutRequest(intent) : intent
  return { ...kept, ...counts, firstAttemptAtMs: nowMs, lastAttemptAtMs: nowMs, unknownSinceMs }
}

function effectOf(effect: EffectRow, isUnknown: boolean, nowMs: number): StoredEffect {
  const { formerKeys: _formerKeys, answeredAttempt: _answeredAttempt, ...known } = effect
  const { firstAttemptAtMs, lastAttemptAtMs, unknownSinceMs, unused, ...visible } = known
  return {
    ...visible,
    firstAttemptAgeMs: unused ? 0 : nowMs - firstAttemptAtMs,
    lastAttemptAgeMs: nowMs - lastAttemptAtMs,
    unknownAgeMs: isUnknown && unknownSinceMs !== null ? nowMs - unknownSinceMs : null,
  }
}
