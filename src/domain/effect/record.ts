/**
 * Record: an effect's steps in the store, as the owner of a lease writes them. Every write compares the fence.
 *
 * @module
 */

import type { EffectCall, EffectChange, EffectProof, JobStore, NewStep, StepRecord } from '../../contracts/store/job.ts'
import { isOnceError, OnceError } from '../../shared/errors.ts'
import { pause } from '../../shared/waiting.ts'
import type { HeldLease } from '../job/lease.ts'

export interface EffectPort {
  readonly operationId: string
  readonly held: HeldLease
  readonly store: Pick<JobStore<unknown>, 'writeStep' | 'changeEffect' | 'steps' | 'resolveEffect' | 'resolveCall'>
  /** Largest result, bytes. */
  readonly resultBytesMax: number
}

/** How long a write that the store does not take is repeated; what a call has come to, as long as the lease lasts. */
const WRITE_MS = 60_000
const PAUSE_MS = 200

/** Stores a new step. `exists` = an earlier write of it has come through; read it. */
export async function writeStep(port: EffectPort, step: NewStep): Promise<'stored' | 'exists'> {
  return await untilAnswered(port, () => port.store.writeStep(port.held.lease, step), step.state !== 'intended')
}

/** Changes a stored effect. `decided` = it has its answer already; `expired` = the key may not be sent again. */
export async function changeEffect(
  port: EffectPort,
  name: string,
  change: EffectChange,
): Promise<'stored' | 'decided' | 'expired'> {
  const isAnswer = change.to === 'done' || change.to === 'refused' || change.to === 'looked'
  return await untilAnswered(port, () => port.store.changeEffect(port.held.lease, name, change), isAnswer)
}

/**
 * Tells what became of a call when the effect was decided by the proof for another of its keys: it is then known to have
 * happened twice, or no longer doubted. Not fenced, for it is the truth whoever says it. Never rejects: what is not told stays
 * listed as something that may have happened.
 */
export async function tellProof({ store }: EffectPort, providerKey: string, proof: EffectProof): Promise<void> {
  const act = { actor: 'effectively-once', reason: 'the provider answered the call with this key' }
  await store.resolveEffect({ providerKey }, proof, act).catch(() => {})
}

/**
 * Tells the answer to a call that its owner could not store, or may not any more. Not fenced, for the same reason. Never rejects: without it
 * the effect is as unknown as it would be if the answer had not come.
 *
 * @param startedMs - Monotonic: when the call was made.
 */
export async function tellAnswer(
  { store, operationId: id }: EffectPort,
  call: Omit<EffectCall, 'id' | 'ageMs'>,
  startedMs: number,
  result: Pick<StepRecord, 'result' | 'resultVersion'>,
): Promise<void> {
  const act = {
    actor: 'effectively-once',
    reason: 'the provider answered the call, but the answer could not be stored',
  }
  const untilMs = performance.now() + WRITE_MS
  for (;;) {
    const ageMs = Math.floor(performance.now() - startedMs)
    // A store that was away is often why the lease was lost.
    const answer = await store.resolveCall({ ...call, id, ageMs }, result, act).catch(passes)
    const isAway = answer === true || answer === 'busy'
    if (!isAway || performance.now() > untilMs) return
    await pause(PAUSE_MS)
  }
}

/** The step as it is stored. */
export async function readStep(port: EffectPort, name: string): Promise<StepRecord | undefined> {
  const steps = await untilAnswered(port, () => port.store.steps(port.operationId))
  return steps.find((step) => step.name === name)
}

/** A step that the store has just refused to write a second time. */
export async function readAgain(port: EffectPort, name: string): Promise<StepRecord> {
  const step = await readStep(port, name)
  if (step === undefined) throw new OnceError('STORE_UNAVAILABLE', `Step "${name}" is stored but cannot be read`)
  return step
}

/**
 * Repeats a write until the store has answered. Repeating is safe: each write says what it found.
 *
 * @param isAnswer - Only this process knows it. It is not given up before a lease is over that could not be renewed either.
 */
async function untilAnswered<Answer>(
  port: EffectPort,
  write: () => Promise<Answer>,
  isAnswer = false,
): Promise<Exclude<Answer, 'fenced' | 'unresolved'>> {
  const { held } = port
  const startedMs = performance.now()
  for (;;) {
    held.check()
    let failure: unknown
    try {
      const answer = await write()
      if (answer === 'fenced') {
        held.lose('the store has refused a write of this owner')
        held.check()
      } else if (answer !== 'unresolved') return answer as Exclude<Answer, 'fenced' | 'unresolved'>
    } catch (error) {
      if (!passes(error)) throw error
      failure = error
    }
    // A process that ends may have closed its pool for good.
    const boundMs = isAnswer && !held.isEnding ? Math.max(WRITE_MS, held.leaseMs) : WRITE_MS
    if (performance.now() - startedMs > boundMs) {
      throw new OnceError('STORE_UNAVAILABLE', 'A step could not be stored', { cause: failure })
    }
    await pause(PAUSE_MS)
  }
}

/** Whether the same write may be taken later. Also by a server that takes none for now, as after a failover. */
function passes(error: unknown): boolean {
  if (!isOnceError(error) || error.code === 'LEASE_LOST' || error.code === 'SECRET_MISSING') return false
  return error.retryable || error.code === 'REPLICA_REFUSED'
}
