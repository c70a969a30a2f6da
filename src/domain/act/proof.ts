/**
 * Proof: a webhook, an operator or a late answer says how a call has ended, even while an owner works. ./proof-verdict.ts judges it.
 *
 * A provider sends its proof only once. So if such a proof gets `decided` because of an act, an undo of that act leaves the call with
 * the provider's result. (I11)
 *
 * @module
 */

import type { Act } from '../../contracts/store/admin-act.ts'
import { type CallChanges, type Changing, type Decision, type Write } from '../../contracts/store/job/job-changes.ts'
import type { EffectReference, JobStore } from '../../contracts/store/job/job-store.ts'
import type { JobView, ListedCall, View } from '../../contracts/store/job/job-view.ts'
import type { StoredEnd } from '../../contracts/store/job/signal.ts'
import { NO_RESULT } from '../../contracts/store/job/step-formats.ts'
import { idHashOf } from '../stored/call-hashes.ts'
import { hasOutcome, stepOf } from './job-facts.ts'
import { audited, perform } from './perform.ts'
import {
  type CallFinding,
  type EffectCall,
  type EffectFacts,
  type EffectProof,
  isCallOf,
  isUndoable,
  type ProofAct,
  type ProvenCall,
  type Resolution,
  resolutionOf,
  withProof,
} from './proof-verdict.ts'
import type { ResolveAnswer } from './resolve.ts'

/** A proof, and the call that it is about. */
interface Case {
  readonly view: View
  readonly job: JobView
  readonly name: string
  readonly facts: EffectFacts
  readonly proof: EffectProof
  readonly call: ProvenCall
  readonly act: ProofAct
}

type Proving = Changing & Pick<JobStore<unknown>, 'effect'>

/** The three acts as an owner calls them. With encryption it gets a wrapper. */
export interface Proofs {
  resolveEffect(reference: EffectReference, proof: EffectProof, act: ProofAct): Promise<ResolveAnswer>
  resolveCall(call: EffectCall, result: StoredEnd, act: Act): Promise<ResolveAnswer>
  reportCall(call: EffectCall, finding: CallFinding, act: ProofAct): Promise<ResolveAnswer>
}

export function proofsOn(jobs: Proving): Proofs {
  return {
    resolveEffect: (reference, proof, act) => resolveEffect(jobs, reference, proof, act),
    resolveCall: (call, result, act) => resolveCall(jobs, call, result, act),
    reportCall: (call, finding, act) => reportCall(jobs, call, finding, act),
  }
}

export async function resolveEffect(
  jobs: Proving,
  reference: EffectReference,
  proof: EffectProof,
  act: ProofAct,
): Promise<ResolveAnswer> {
  if ('id' in reference) return await prove(jobs, reference, proof, act, ({ providerKey }) => ({ providerKey }))
  const found = await jobs.effect(reference)
  if (found === undefined) return 'notFound'
  if (found.isShared === true) return 'ambiguous'
  const call = { providerKey: reference.providerKey, isFromProvider: true }
  // The operation's key may have expired and been used again since the look-up. An erased call has no hash.
  return await prove(jobs, found, proof, act, ({ requestHash }) =>
    ['', found.requestHash].includes(requestHash) ? call : undefined,
  )
}

/**
 * The answer to a call whose owner may have lost its lease. `notFound` also if the key now names another request, or an operation that
 * was first claimed after the call.
 */
export function resolveCall(jobs: Changing, call: EffectCall, result: StoredEnd, act: Act): Promise<ResolveAnswer> {
  const callOf = (facts: EffectFacts) => (isCallOf(facts, call) ? { ...call, isFromProvider: true } : undefined)
  return prove(jobs, call, { ...result, state: 'done' }, act, callOf)
}

/** Like `resolveCall`, for a call without a result. */
export function reportCall(
  jobs: Changing,
  call: EffectCall,
  finding: CallFinding,
  act: ProofAct,
): Promise<ResolveAnswer> {
  const callOf = (facts: EffectFacts) => (isCallOf(facts, call) ? { ...call, finding } : undefined)
  return prove(jobs, call, { state: 'notApplied' }, act, callOf)
}

function prove(
  jobs: Changing,
  { id, name }: { readonly id: string; readonly name: string },
  proof: EffectProof,
  act: ProofAct,
  callOf: (facts: EffectFacts) => ProvenCall | undefined,
): Promise<ResolveAnswer> {
  const decide = (view: View): Decision<ResolveAnswer> => {
    const [job] = view.jobs
    const facts = job && factsOf(job, name, view.nowMs)
    const call = facts && callOf(facts)
    if (job === undefined || facts === undefined || call === undefined) return { answer: 'notFound' }
    return decideProof({ view, job, name, facts, proof, call, act })
  }
  const query = { doing: 'resolving an effect', id, steps: [name], withListed: true, withActs: true }
  return perform(jobs, query, decide, { ifVersion: act.ifVersion })
}

function decideProof(given: Case): Decision<ResolveAnswer> {
  const { verdict, ...listing } = resolutionOf(given.facts, given.proof, given.call)
  switch (verdict) {
    case 'busy':
      return { answer: 'busy' }
    case 'decided':
      return keptForUndo(given)
    case 'unlist':
      return unlisted(given)
    case 'store':
      return stored(given, listed(given, listing))
    case 'listApplied':
    case 'listPossible':
      return listed(given, listing)
  }
}

function stored({ job, name, facts, proof, call, act }: Case, listing: Decision<unknown>): Decision<'resolved'> {
  const writes: Write[] = [{ do: 'setCall', name, fields: withProof(facts, proof, call, act) }]
  if (job.owner.isHeld) writes.push({ do: 'alertOwner' })
  else if (job.state !== 'parked') writes.push({ do: 'makeDue', delayMs: act.delayMs ?? 0 })
  writes.push({ do: 'log', event: 'resolved', detail: `${name}: ${proof.state}` })
  if (isUndoable(facts, act)) writes.push({ do: 'remember', act: 'effect.resolve', call: { name, actor: act.actor } })
  const before = { proof: proof.state, effect: facts.state, attempts: facts.attempts, operation: job.state }
  return {
    answer: 'resolved',
    jobs: [{ id: job.id, writes: [...(listing.jobs?.[0]?.writes ?? []), ...writes] }],
    audit: [...(listing.audit ?? []), ...audited(act, 'effect.resolve', `${job.id}/${name}`, before)],
  }
}

/** A known call is listed again if it has become certain, or if the proof has a new id. */
function listed(given: Case, { listed: entry, extraHash }: Omit<Resolution, 'verdict'>): Decision<ResolveAnswer> {
  if (entry === undefined) return { answer: 'decided' }
  const { job, name, facts, act } = given
  const known = extraCallOf(given, entry.providerKey)
  const isOpen = known?.accountedAtMs === null
  const hasNewId = extraHash !== undefined && !facts.extraHashes.includes(extraHash)
  const isNews = known === undefined || hasNewId || (entry.applied && !known.applied)
  if (!isNews) return { answer: isOpen ? 'unaccounted' : 'decided' }
  // A closed entry begins anew, because the person has dealt with what it said.
  const applied = entry.applied || (isOpen && known.applied)
  const writes: Write[] = [
    { do: 'listCall', name, providerKey: entry.providerKey, applied },
    { do: 'log', event: 'unaccounted', detail: name },
  ]
  if (hasNewId) writes.push({ do: 'setCall', name, fields: { extraHashes: [...facts.extraHashes, extraHash] } })
  const detail = { ...entry, effect: facts.state, operation: job.state }
  const audit = audited(act, 'effect.unaccounted', `${job.id}/${name}`, detail)
  return { answer: 'unaccounted', jobs: [{ id: job.id, writes }], audit }
}

function unlisted(given: Case): Decision<ResolveAnswer> {
  const { job, name, proof, call, act } = given
  const known = extraCallOf(given, call.providerKey)
  if (known === undefined || known.applied || known.accountedAtMs !== null) return { answer: 'decided' }
  const detail = { proof: proof.state, providerKey: call.providerKey }
  return {
    answer: 'resolved',
    account: [known.ref],
    audit: audited(act, 'effect.resolve', `${job.id}/${name}`, detail),
  }
}

/** Writes a provider's proof into the states that an undo would restore. An actor's repeat of its own proof does not count. */
function keptForUndo({ view, job, name, facts, proof, call, act }: Case): Decision<'decided'> {
  const isFinal = hasOutcome(job) && !job.isProvisional
  if (proof.state !== 'done' || call.isFromProvider !== true || isFinal) return { answer: 'decided' }
  const isOpen = facts.state !== 'done' || facts.resultVersion === NO_RESULT
  const isOthersProof = view.acts.some(
    ({ former }) => former?.fence === job.owner.fence && !former.wasHeld && (former.actor ?? act.actor) !== act.actor,
  )
  if (!(isOpen ? job.isProvisional : isOthersProof)) return { answer: 'decided' }
  const { result, resultVersion } = proof
  const fields: CallChanges = { state: 'done', result, resultVersion, idHash: idHashOf(proof) }
  // Undoing the outcome of a whole operation leaves its steps as they are.
  const writes: Write[] = isOpen ? [{ do: 'setCall', name, fields }] : []
  for (const { ref, act: kept, former } of view.acts) {
    if (former === null) continue
    writes.push({ do: 'amend', ref, makesDue: !former.wasParked, call: kept === 'effect.resolve' ? fields : undefined })
  }
  return {
    answer: 'decided',
    jobs: [{ id: job.id, writes }],
    audit: audited(act, 'effect.confirm', `${job.id}/${name}`),
  }
}

function extraCallOf({ view, name }: Case, providerKey: string): ListedCall | undefined {
  return view.listed.find((one) => one.cause === null && one.effect === name && one.providerKey === providerKey)
}

function factsOf(job: JobView, name: string, nowMs: number): EffectFacts | undefined {
  const step = stepOf(job, name)
  if (step?.effect === undefined) return undefined
  const { isHeld, token, fence } = job.owner
  const unfinished = isHeld ? 'held' : 'free'
  return {
    ...step.effect,
    state: step.state,
    resultVersion: step.resultVersion,
    operation: job.state === 'succeeded' || job.state === 'rejected' ? job.state : unfinished,
    operationAgeMs: nowMs - job.startedAtMs,
    operationToken: token,
    operationFence: BigInt(fence),
  }
}
