/**
 * Proofs about effects, judged by contracts/store/rules/effect-resolution.ts. A proof that is stored also writes the operation's
 * document, so it conflicts with each change by the owner.
 *
 * @module
 */

import type { Act, ProofAct } from '../../../../contracts/store/admin-act.ts'
import {
  type CallFinding,
  type EffectCall,
  type EffectProof,
  type EffectReference,
  type FoundEffect,
  NO_RESULT,
  type ResolveAnswer,
  type StepRecord,
} from '../../../../contracts/store/job/job-store.ts'
import { idHashOf } from '../../../../contracts/store/rules/call-hashes.ts'
import {
  type EffectFacts,
  isCallOf,
  isUndoable,
  type ProvenCall,
  type Resolution,
  resolutionOf,
} from '../../../../contracts/store/rules/effect-resolution.ts'
import {
  type EffectRow,
  listedStepRow,
  provenStepRow,
  type StepRow,
} from '../../../../contracts/store/rules/step-row-transitions.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import type { MongoSession } from '../driver-types.ts'
import { audit } from '../schema/audit-log-documents.ts'
import { UNDO, type UndoDocument } from '../schema/undo-documents.ts'
import type { JobRecords } from './document-access.ts'
import { type FormerJob, type JobFields, STEPS, type StepDocument } from './documents.ts'
import { hasChanged, isHeld, isUnfinished, type ReadOperation, stepDocumentOf, stepKey, stepRowOf } from './rows.ts'
import { inAct } from './short-transactions.ts'
import { remember, withoutRequest } from './state-before-repair.ts'
import type { MongoUnaccounted } from './unaccounted-provider-calls.ts'
import { dueIn, dueNow, happened, jobFields } from './update-expressions.ts'

type CallResult = Pick<StepRecord, 'result' | 'resultVersion'>

/** An effect and its operation in one snapshot. */
interface Located {
  readonly session: MongoSession
  readonly found: ReadOperation
  readonly job: JobFields
  readonly document: StepDocument
  readonly step: StepRow
  readonly effect: EffectRow
  readonly facts: EffectFacts
}

const DOING = 'resolving an effect'

export class MongoResolution {
  readonly #records: JobRecords
  readonly #database: MongoDatabase
  readonly #unaccounted: MongoUnaccounted

  constructor(records: JobRecords, unaccounted: MongoUnaccounted) {
    this.#records = records
    this.#database = records.database
    this.#unaccounted = unaccounted
  }

  /** Behind mongos, a provider's key is looked up on every shard. */
  async effect(reference: EffectReference): Promise<FoundEffect | undefined> {
    const named = 'id' in reference ? reference : (reference.of ?? reference)
    const filter =
      'id' in named
        ? { ...stepKey(named.id, named.name), effect: { $exists: true } }
        : { $or: [{ 'effect.providerKey': named.providerKey }, { 'effect.formerKeys': named.providerKey }] }
    const isRepeated = { $cond: [{ $gt: ['$effect.attempts', 1] }, true, '$$REMOVE'] }
    const projection = { _id: 0, id: '$operation', name: 1, requestHash: '$effect.requestHash', isRepeated }
    const [first, second] = await this.#database.run('finding an effect', () =>
      this.#database.collection(STEPS).find<FoundEffect>(filter, { projection, limit: 2 }).toArray(),
    )
    return first && { ...first, ...(second !== undefined && { isShared: true }) }
  }

  async resolveEffect(reference: EffectReference, proof: EffectProof, act: ProofAct): Promise<ResolveAnswer> {
    const named = await this.effect(reference)
    if (named === undefined) return 'notFound'
    if (named.isShared === true) return 'ambiguous'
    return await inAct(this.#database, DOING, async (session) => {
      const located = await this.#locate(session, named)
      // The key may have expired and been used again since the look-up.
      if (located?.effect.requestHash !== named.requestHash) return 'notFound'
      if (hasChanged(located.found, act)) return 'busy'
      const call = { providerKey: 'id' in reference ? located.effect.providerKey : reference.providerKey }
      if (!('id' in reference) && proof.state === 'done') await this.#keepProof(located, proof, call, act)
      return await this.#resolve(located, proof, call, act)
    })
  }

  resolveCall(call: EffectCall, result: CallResult, act: Act): Promise<ResolveAnswer> {
    return inAct(this.#database, DOING, async (session) => {
      const located = await this.#locate(session, call)
      if (located === undefined || !isCallOf(located.facts, call)) return 'notFound'
      await this.#keepProof(located, result, call, act)
      return await this.#resolve(located, { ...result, state: 'done' }, call, act)
    })
  }

  /** @internal */
  reportCall(call: EffectCall, finding: CallFinding, act: ProofAct): Promise<ResolveAnswer> {
    return inAct(this.#database, DOING, async (session) => {
      const located = await this.#locate(session, call)
      if (located === undefined || !isCallOf(located.facts, call)) return 'notFound'
      return await this.#resolve(located, { state: 'notApplied' }, { ...call, finding }, act)
    })
  }

  async #locate(session: MongoSession, { id, name }: Pick<FoundEffect, 'id' | 'name'>): Promise<Located | undefined> {
    const found = await this.#records.read(id, session)
    const document = await this.#database.collection(STEPS).findOne(stepKey(id, name), { session })
    if (found?.job === undefined || document === null) return undefined
    const { job, token, now } = found
    const step = stepRowOf(document)
    const { effect } = step
    if (effect === undefined) return undefined
    const operation = isUnfinished(found) ? (isHeld(found) ? 'held' : 'free') : found.state
    const operationAgeMs = now.getTime() - job.createdAt.getTime()
    const life = { operation, operationAgeMs, operationToken: token, operationFence: BigInt(job.fence) } as const
    return { session, found, job, document, step, effect, facts: { ...step, ...effect, ...life } }
  }

  async #resolve(located: Located, proof: EffectProof, call: ProvenCall, act: ProofAct): Promise<ResolveAnswer> {
    const { session, found, job, document, step, effect, facts } = located
    const { verdict, ...listing } = resolutionOf(facts, proof, call)
    if (verdict === 'busy') return verdict
    const answer = await this.#list(located, listing, act)
    if (verdict === 'store' && isUnfinished(found)) {
      await this.#store(located, provenStepRow(step, effect, facts, proof, call, act))
      const free = found.state === 'parked' ? {} : { ...dueNow(), ...dueIn(act.delayMs ?? 0) }
      const change = isHeld(found) ? jobFields({ isResolved: true }) : free
      await this.#records.updateIn(session, found._id, {
        ...change,
        ...happened('resolved', `${step.name}: ${proof.state}`),
      })
      if (isUndoable(facts, act)) {
        await remember(this.#database, session, 'effect.resolve', found, { step: document, actor: act.actor })
      }
    } else {
      const entry = { life: job.life, effect: step.name, providerKey: call.providerKey }
      if (verdict !== 'unlist' || !(await this.#unaccounted.deny(session, entry, found.now))) return answer
    }
    const before = { proof: proof.state, effect: step.state, attempts: effect.attempts, operation: found.state }
    await this.#audit(located, 'effect.resolve', act, before)
    return 'resolved'
  }

  async #list(
    located: Located,
    { listed, extraHash }: Omit<Resolution, 'verdict'>,
    act: Act,
  ): Promise<'unaccounted' | 'decided'> {
    if (listed === undefined) return 'decided'
    const { session, found, job, step } = located
    const withNewId = listedStepRow(step, extraHash)
    if (withNewId !== undefined) await this.#store(located, withNewId)
    const entry = { operation: found._id, scope: found.scope, life: job.life, effect: step.name, ...listed }
    const { isNew, isOpen } = await this.#unaccounted.note(session, entry, found.now, withNewId !== undefined)
    if (isNew) {
      await this.#records.updateIn(session, found._id, happened('unaccounted', step.name))
      await this.#audit(located, 'effect.unaccounted', act, listed)
    }
    return isOpen ? 'unaccounted' : 'decided'
  }

  /** Writes a proof that gets `decided` because of an act into the states that undo would restore. */
  async #keepProof(located: Located, proof: CallResult, call: ProvenCall, act: Act): Promise<void> {
    const { session, found, job, document, step, effect, facts } = located
    const isProvisional = !isUnfinished(found) && found.provisional === true
    const { verdict } = resolutionOf(facts, { ...proof, state: 'done' }, call)
    if (verdict !== 'decided' || !(isUnfinished(found) || isProvisional)) return
    const undo = this.#database.collection(UNDO)
    const acts = await undo
      .find<UndoDocument<FormerJob>>({ subject: { $in: [found._id, document._id] }, operation: found._id }, { session })
      .toArray()
    const isOpen = step.state !== 'done' || step.resultVersion === NO_RESULT
    const isOverruled = isOpen
      ? isProvisional
      : acts.some(({ former }) => former.job.fence === job.fence && (former.actor ?? act.actor) !== act.actor)
    if (!isOverruled) return
    const proven: StepRow = {
      ...step,
      state: 'done',
      result: proof.result,
      resultVersion: proof.resultVersion,
      idHash: idHashOf(proof),
      effect: { ...effect, unknownSinceMs: null },
    }
    // Undoing the outcome of a whole operation leaves its steps as they are.
    if (isOpen) await this.#store(located, proven)
    for (const { _id, subject, former } of acts) {
      const dueAt = former.job.kind === null ? null : found.now
      const due = { 'former.state': 'processing', 'former.job.leaseUntil': null, 'former.job.dueAt': dueAt }
      const amended = { 'former.actor': null, 'former.step': withoutRequest(stepDocumentOf(found._id, proven)) }
      const $set = { ...(former.state !== 'parked' && due), ...(subject === document._id && amended) }
      if (Object.keys($set).length > 0) await undo.updateOne({ _id }, { $set }, { session })
    }
    await this.#audit(located, 'effect.confirm', act, {})
  }

  async #store({ session, found }: Located, step: StepRow): Promise<void> {
    const steps = this.#database.collection(STEPS)
    await steps.replaceOne(stepKey(found._id, step.name), stepDocumentOf(found._id, step), { session })
  }

  #audit({ session, document }: Located, act: string, { actor, reason }: Act, detail: object): Promise<void> {
    return audit(this.#database, session, [
      { act, subject: document._id, actor, reason, detail: JSON.stringify(detail) },
    ])
  }
}
