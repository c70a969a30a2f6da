/**
 * Resolve: a proven result is attached to an unknown effect or operation, by a webhook, by a program or by a person.
 *
 * Every resolution names its result, its actor and its reason; the audit row is written in the same transaction. (R46,
 * I11, I16)
 *
 * @module
 */

import { UNDO_MS } from '../../contracts/store/admin/repair.ts'
import type { NewRecord } from '../../contracts/store/operation/operation-store.ts'
import { resolveEffect } from '../../domain/act/proof.ts'
import type { EffectProof } from '../../domain/act/proof-verdict.ts'
import { type OperationResolving, type ResolveAnswer, resolveJob } from '../../domain/act/resolve.ts'
import type { Reconciled } from '../../domain/effect/options.ts'
import { isCompensating } from '../../domain/job/step/rejection-row.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { OUTCOME_VERSION } from '../../domain/operation/outcome.ts'
import { isCancelled } from '../../domain/stored/cancel-flag.ts'
import { randomUUID } from '../../shared/crypto.ts'
import { checkAct, flagOf } from '../actor-and-reason.ts'
import { effectProof } from '../evidence/evidence.ts'
import { type CheckedResolveAnswer, type ResolveOptions, sendChecked } from '../evidence/resolve-after-checks.ts'
import { peek } from '../peek-operation.ts'
import { checkReference, effectOf, idOf, type ResolveReference, type WholeOperation } from '../reference.ts'
import { outcomeFromOutside, proofFromOutside } from './encrypted-proof.ts'
import { cannotSucceed, didYouMean, EXTRA_CALL, openCalls, operationEnded, REFUSED } from './notices.ts'
import { afterProof, explain, openCallsOf, undoLine } from './read-state-for-notice.ts'
import { retentionOf } from './retention-after-repair.ts'
import { unpark } from './unpark-proven-operation.ts'

/** Attaches a proof: `found(value)` or `notApplied()`. */
export async function resolve<Tx>(
  engine: Engine<Tx>,
  reference: ResolveReference,
  given: Reconciled<unknown>,
  options: ResolveOptions,
): Promise<CheckedResolveAnswer> {
  checkAct(options)
  const proof = effectProof(engine, 'resolve', given)
  checkReference(reference)
  const flags = reference as WholeOperation
  const despiteCalls = flagOf('once.admin.resolve wholeOperation', flags.wholeOperation)
  const final = flagOf('once.admin.resolve final', flags.final)
  if ('providerKey' in reference || reference.effect !== undefined) {
    if (despiteCalls || final)
      throw new TypeError('once.admin.resolve takes wholeOperation and final only without a call')
    return await resolveOneCall(engine, reference, proof, options)
  }
  const id = idOf(reference)
  const retention = await retentionOf(engine, id, await engine.store.jobs.find(id))
  // An undo needs the record.
  const retentionMs = Math.max(retention.retentionMs, final ? 0 : UNDO_MS)
  const { answer, lines } = await sendChecked(engine, reference, proof, options, ({ actor, reason, ifVersion }) =>
    resolveOperation(engine, id, proof, { actor, reason, ifVersion, despiteCalls, final, retentionMs }),
  )
  await explain(engine, options, { answer }, async () => {
    if (answer === 'againstEvidence') return lines
    if (answer === 'decided' && proof.state === 'done' && (await isBeingCompensated(engine, id)))
      return [cannotSucceed(id)]
    if (answer === 'openCall') return [openCalls(id, await openCallsOf(engine, id))]
    if (answer !== 'resolved') return [REFUSED[answer]]
    return [
      ...lines,
      operationEnded(proof.state === 'done'),
      ...retention.lines,
      await undoLine(engine, 'operation.resolve', id),
    ]
  })
  return answer
}

async function isBeingCompensated<Tx>({ store: { jobs } }: Engine<Tx>, id: string): Promise<boolean> {
  const job = await jobs.find(id)
  return job !== undefined && (isCancelled(job) || isCompensating(await jobs.steps(id)))
}

async function resolveOneCall<Tx>(
  engine: Engine<Tx>,
  reference: ResolveReference,
  proof: EffectProof,
  act: ResolveOptions,
): Promise<CheckedResolveAnswer> {
  const { jobs } = engine.store
  const effect = effectOf('once.admin.resolve', reference)
  const { answer, lines } = await sendChecked(engine, reference, proof, act, async (checked) =>
    effect === undefined
      ? 'notFound'
      : await resolveEffect(jobs, effect, await proofFromOutside(engine, effect, proof), checked),
  )
  const isWebhook = effect !== undefined && 'providerKey' in effect && !act.checkEvidence && !act.againstEvidence
  if (isWebhook && answer === 'resolved' && proof.state === 'done') await unpark(engine, effect, act)
  // A webhook has no reader for this answer.
  if (answer === 'unaccounted' && act.onNotice === undefined) engine.reporter.failed('call-unaccounted', EXTRA_CALL)
  await explain(engine, act, { answer }, async () => {
    if (effect === undefined || answer === 'openCall') return [REFUSED.notFound]
    if (answer === 'againstEvidence') return lines
    if (answer === 'resolved') return [...lines, ...(await afterProof(engine, effect, proof.state === 'notApplied'))]
    const calls = answer === 'notFound' && 'id' in effect ? await openCallsOf(engine, effect.id) : []
    return calls.length === 0 ? [REFUSED[answer]] : [REFUSED[answer], didYouMean(calls)]
  })
  return answer
}

async function resolveOperation<Tx>(
  engine: Engine<Tx>,
  id: string,
  proof: EffectProof,
  { retentionMs, ...options }: OperationResolving & Pick<NewRecord, 'retentionMs'>,
): Promise<ResolveAnswer> {
  const { jobs } = engine.store
  const job = await jobs.find(id)
  if (job === undefined) return (await peek(engine.store, id)) === undefined ? 'notFound' : 'decided'
  const { scope, fingerprint } = job
  const named = { id, scope, token: randomUUID(), fingerprint, retentionMs }
  const empty = { outcomeVersion: OUTCOME_VERSION, outcome: null }
  const record: NewRecord =
    proof.state === 'notApplied'
      ? { ...named, ...empty, state: 'rejected', notApplied: true }
      : {
          ...named,
          ...(await outcomeFromOutside(engine, job, { ...empty, outcome: proof.result })),
          state: 'succeeded',
        }
  return await resolveJob(jobs, record, options)
}
