/**
 * Resolve after checks: sends a proof to the store only if the evidence allows it. (I11)
 *
 * The store gets the version that was read before the evidence, so an attempt or a webhook in between refuses the write, and the
 * proof is weighed again.
 *
 * @module
 */

import type { StepRecord } from '../../contracts/store/job/job-store.ts'
import type { EffectProof, ProofAct } from '../../domain/act/proof-verdict.ts'
import type { ResolveAnswer } from '../../domain/act/resolve.ts'
import { encodeEvidence, evidenceOf } from '../../domain/effect/repair-evidence.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { flagOf, type VersionedActOptions } from '../actor-and-reason.ts'
import type { ResolveReference, WholeOperation } from '../reference.ts'
import { canBeChecked, type Evidence, locate, type Named, objectionsOf, subjectOf, weigh } from './evidence.ts'
import { checkVersion, unlessChanged, versionOf } from './version-check.ts'

export interface ResolveOptions extends VersionedActOptions {
  /**
   * For proofs of people: refuses one that `once.admin.evidence` objects to, lets `reconcile` check it, and makes a job due only
   * after 30 seconds. `notApplied()` for a call is always checked, because it allows a second call. Default false: an objection to
   * another proof is only a warning.
   */
  readonly checkEvidence?: boolean | undefined
  /** Stores a person's proof despite objections, and without the check by `reconcile`. The audit log says so. Default false. */
  readonly againstEvidence?: boolean | undefined
}

/**
 * Nothing was changed after these two:
 * - `againstEvidence`: the evidence speaks against the proof.
 * - `changed`: with `ifVersion`, the operation has another version.
 */
export type CheckedResolveAnswer = ResolveAnswer | 'againstEvidence' | 'changed'

/** Time for `undo` before a worker builds on a person's proof. */
export const PERSON_DELAY_MS = 30_000
const WEIGHINGS_MAX = 3

const OVERRIDE = 'If you are sure, add --against-evidence (`againstEvidence: true`); the audit log records that.'
const TO_BE_CHECKED =
  'The proof is checked with reconcile before the operation builds on it. A contradiction appears in `list`.'

type Send = (act: ProofAct) => Promise<ResolveAnswer>

interface Checked {
  readonly answer: CheckedResolveAnswer
  /** For the notice of `resolved` and `againstEvidence`. */
  readonly lines: readonly string[]
}

export async function sendChecked<Tx>(
  engine: Engine<Tx>,
  reference: ResolveReference,
  proof: EffectProof,
  options: ResolveOptions,
  send: Send,
): Promise<Checked> {
  const { store } = engine
  const { actor, reason, ifVersion } = options
  const overrides = flagOf('once.admin.resolve againstEvidence', options.againstEvidence)
  const allowsCall = proof.state === 'notApplied' && ('providerKey' in reference || reference.effect !== undefined)
  const checks = flagOf('once.admin.resolve checkEvidence', options.checkEvidence) || overrides || allowsCall
  checkVersion(store, options)
  if (!checks && ifVersion === undefined) {
    // The proof of a webhook must not be lost over a warning.
    const named = await locate(engine, reference).catch(() => undefined)
    return only(await sendAndWarn(engine, named, proof, () => send({ actor, reason })))
  }
  const named = await locate(engine, reference)
  if (typeof named === 'string') return only(named)
  if (!checks) {
    const act = () => sendAndWarn(engine, named, proof, () => send({ actor, reason, ifVersion }))
    return only(await unlessChanged(store, named.id, options, act))
  }
  // Without this flag the store refuses to end an operation that has an open call.
  const needsName = named.name === undefined && (reference as WholeOperation).wholeOperation !== true
  for (let weighings = 0; weighings < WEIGHINGS_MAX; weighings++) {
    const version = await versionOf(store, named.id)
    if (ifVersion !== undefined && version !== ifVersion) return only(version === null ? 'notFound' : 'changed')
    const subject = await subjectOf(engine, named)
    const weighed = await weigh(engine, subject, needsName && subject.steps.length > 0 ? undefined : proof)
    if (!overrides && weighed.objections.length > 0) return { answer: 'againstEvidence', lines: refusal(weighed) }
    // An owner has read its steps, and would build on the proof at once.
    if (!overrides && subject.steps.length > 0 && subject.job?.leaseLeftMs !== null) return only('busy')
    const waits = !overrides && canBeChecked(engine, subject, proof)
    const answer = await send({
      actor,
      reason: overrides ? overriding(weighed, reason) : reason,
      ifVersion: version ?? undefined,
      delayMs: PERSON_DELAY_MS,
      evidence: waits ? withProof(subject.call as StepRecord, proof) : undefined,
      ...noteOf(subject.call, weighed.objections),
    })
    if (answer !== 'busy' || (await versionOf(store, named.id)) === version) {
      const overridden = weighed.objections.map(({ message }) => `Overridden: ${message}`)
      return { answer, lines: [...overridden, ...weighed.notCompared, ...(waits ? [TO_BE_CHECKED] : [])] }
    }
  }
  return only(ifVersion === undefined ? 'busy' : 'changed')
}

/** The objections, what is known, and what could not be compared. */
export function evidenceLines({ objections, calls, notCompared }: Omit<Evidence, 'version'>): string[] {
  return [...objections.map(({ message }) => message), ...calls.flatMap(({ known }) => known), ...notCompared]
}

function refusal(weighed: Omit<Evidence, 'version'>): string[] {
  return ['Nothing was changed.', ...evidenceLines(weighed), OVERRIDE]
}

function overriding({ objections }: Pick<Evidence, 'objections'>, reason: string): string {
  const codes = [...new Set(objections.map(({ code }) => code))]
  return `against evidence (${codes.join(', ') || 'no objection'}): ${reason}`
}

function withProof(step: StepRecord, { state }: EffectProof): string {
  const proof = state === 'done' ? 'found' : 'notApplied'
  return encodeEvidence({ ...evidenceOf(step), proof, isContradicted: undefined }, step.effect)
}

/** The owner that makes a second call after such a proof lists the first one. */
function noteOf(step: StepRecord | undefined, objections: Evidence['objections']): Pick<ProofAct, 'note'> {
  if (step === undefined || !objections.some(({ code }) => code === 'too-early')) return {}
  return { note: encodeEvidence({ ...evidenceOf(step), isTooEarly: true }, step.effect) }
}

async function sendAndWarn<Tx>(
  engine: Engine<Tx>,
  named: Named | string | undefined,
  proof: EffectProof,
  send: () => Promise<ResolveAnswer>,
): Promise<ResolveAnswer> {
  if (typeof named !== 'object') return await send()
  const subject = await subjectOf(engine, named).catch(() => undefined)
  const [objection] = subject === undefined ? [] : objectionsOf(subject, proof)
  const answer = await send()
  if (answer === 'resolved' && objection !== undefined) {
    const { code } = objection
    const why =
      code === 'too-early' ? 'says "not applied" before settleAfterMs has passed' : 'contradicts an earlier answer'
    const next = `Compare the call with the provider; the command \`show\` prints its key. For proofs of people, set checkEvidence: true`
    const cause = `once.admin.resolve has stored a proof for operation ${named.id} that ${why}`
    engine.reporter.failed('proof-against-evidence', `${cause}. ${next}`, code, {
      operationId: named.id,
      effect: named.name,
    })
  }
  return answer
}

function only(answer: CheckedResolveAnswer): Checked {
  return { answer, lines: [] }
}
