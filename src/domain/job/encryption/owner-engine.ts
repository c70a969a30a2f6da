/**
 * Owner engine: the store as an owner uses it, which is a wrapper for routes and kinds with `encryption`.
 *
 * Requests and results of effects, memos and results of steps are encrypted on their way into the store and decrypted
 * on their way back, so the rest of src/domain/job and src/domain/effect works with plain steps. The hash of a request
 * is encrypted as well: a card number can be guessed from it (T4).
 *
 * @module
 */

import type { Carried, JobStore, Lease, NewStep, StepRecord } from '../../../contracts/store/job/job-store.ts'
import { RESTORED_STEP } from '../../../contracts/store/job/lost-window.ts'
import type { OutputRow } from '../../../contracts/store/job/output.ts'
import { ENCRYPTED, NO_RESULT } from '../../../contracts/store/job/step-formats.ts'
import type { Store } from '../../../contracts/store/store.ts'
import type { KeyRing } from '../../../encryption/key-ring.ts'
import { decryptText, encryptText, isEncrypted, keyMissing } from '../../../encryption/text.ts'
import { OnceError } from '../../../shared/errors.ts'
import { type Proofs, reportCall, resolveCall, resolveEffect } from '../../act/proof.ts'
import { type EffectCall } from '../../act/proof-verdict.ts'
import type { Engine } from '../../operation/engine.ts'
import { referenceHashOf } from '../../stored/call-hashes.ts'
import { isEncryptedResult } from '../../stored/encrypted-result.ts'
import { MARK_VERSION } from '../../stored/marks.ts'
import { type Encryption, encryptedAnswer, encryptedOutcome, encryptedResult, stepPlace } from './encrypted.ts'

/** The part of the store that an owner uses. */
export interface OwnerStore<Tx> extends Pick<Store<Tx>, 'operations' | 'outbox'> {
  readonly jobs: Pick<
    JobStore<Tx>,
    | 'find'
    | 'takeOver'
    | 'steps'
    | 'output'
    | 'mergeOutput'
    | 'openGuarded'
    | 'enqueue'
    | 'writeStep'
    | 'changeEffect'
    | 'effect'
    | 'change'
    | 'complete'
    | 'release'
    // The published types lack these.
    | Extract<keyof JobStore<Tx>, 'left' | 'refused' | 'endDoubt' | 'families' | 'controls'>
    | 'history'
    | 'databaseName'
  >
}

/** The engine as an owner uses it. */
export interface OwnerEngine<Tx> extends Omit<Engine<Tx>, 'store'> {
  readonly store: OwnerStore<Tx>
  /** For the record of a step's transaction. Absent without encryption. */
  readonly encryptStep?: (step: NewStep, id: string) => NewStep
  /** Absent without encryption. */
  readonly encryptedProofs?: Proofs
}

export function ownerEngine<Tx>(engine: Engine<Tx>, encryption: Encryption | undefined): OwnerEngine<Tx> {
  if (encryption === undefined) return engine
  const { operations, outbox, jobs } = engine.store
  const encryptStep = (step: NewStep, id: string) => encryptedStep(step, id, encryption.ring)
  const secrets = encryption.secrets ?? engine.secrets
  const store = { operations, outbox, jobs: encryptedJobs(jobs, encryption) }
  return { ...engine, secrets, encryptStep, encryptedProofs: encryptedProofs(jobs, encryption.ring), store }
}

function encryptedJobs<Tx>(jobs: JobStore<Tx>, { ring, outcome }: Encryption): OwnerStore<Tx>['jobs'] {
  const carrying = (lease: Lease) =>
    lease.carried ? { ...lease, carried: encryptedCarried(lease.carried, lease.id, ring) } : lease
  return {
    left: jobs.left,
    refused: jobs.refused,
    families: jobs.families,
    controls: jobs.controls,
    change: (query, decide, tx) => jobs.change(query, decide, tx),
    effect: (reference) => jobs.effect(reference),
    endDoubt: async (lease, slept) => (await jobs.endDoubt?.(lease, slept)) ?? 'kept',
    history: (id) => jobs.history(id),
    databaseName: () => jobs.databaseName(),
    find: (id) => jobs.find(id),
    enqueue: (job, delayMs) => jobs.enqueue(job, delayMs),
    takeOver: (job) => jobs.takeOver(job),
    release: (lease, release) => jobs.release(carrying(lease), release),
    steps: async (id, options) => (await jobs.steps(id, options)).map((step) => decryptedStep(step, id, ring)),
    output: async (requests, bytesMax) =>
      (await jobs.output(requests, bytesMax)).map((page, at) => ({
        ...page,
        rows: page.rows.map((row) => decryptedOutput(row, requests[at]?.id ?? '', ring)),
      })),
    mergeOutput: (id, first, row) => jobs.mergeOutput(id, first, encryptedStep(row, id, ring)),
    writeStep: (lease, step) => jobs.writeStep(carrying(lease), encryptedStep(step, lease.id, ring)),
    changeEffect: (lease, name, change) => {
      const isAnswer = change.to === 'done' || change.to === 'refused'
      return jobs.changeEffect(
        lease,
        name,
        isAnswer ? { ...change, ...encryptedAnswer(change, lease.id, name, ring) } : change,
      )
    },
    // The transaction is the store's own; its record is encrypted by `encryptStep`.
    openGuarded: (lease, options) => jobs.openGuarded(carrying(lease), options),
    complete: (lease, record) =>
      jobs.complete(carrying(lease), outcome ? { ...record, ...encryptedOutcome(record, record.id, ring) } : record),
  }
}

function encryptedProofs<Tx>(jobs: JobStore<Tx>, ring: KeyRing): Proofs {
  /** A proof is compared with the stored hash. */
  async function asStored(call: EffectCall): Promise<EffectCall> {
    const { id, name } = call
    const hash = (await jobs.steps(id, { name })).find((step) => step.name === name)?.effect?.requestHash
    const isSame = isEncrypted(hash) && decryptText(hash, stepPlace('hash', id, name), ring) === call.requestHash
    const requestHash = isSame ? hash : call.requestHash
    return { ...call, requestHash }
  }
  return {
    async resolveEffect(reference, proof, act) {
      if (proof.state === 'notApplied') return await resolveEffect(jobs, reference, proof, act)
      const stored = await jobs.effect(reference)
      // If the effect does not exist, the answer is `notFound`.
      const result =
        stored === undefined
          ? { result: null, resultVersion: NO_RESULT }
          : encryptedAnswer(proof, stored.id, stored.name, ring)
      return await resolveEffect(jobs, reference, { ...proof, ...result }, act)
    },
    resolveCall: async (call, result, act) =>
      await resolveCall(jobs, await asStored(call), encryptedAnswer(result, call.id, call.name, ring), act),
    reportCall: async (call, finding, act) => await reportCall(jobs, await asStored(call), finding, act),
  }
}

function encryptedCarried({ answer, settled, step }: Carried, id: string, ring: KeyRing): Carried {
  return {
    answer: answer && {
      ...answer,
      change: { ...answer.change, ...encryptedAnswer(answer.change, id, answer.name, ring) },
    },
    settled,
    step: step && encryptedStep(step, id, ring),
  }
}

function encryptedStep(step: NewStep, id: string, ring: KeyRing): NewStep {
  if (step.resultVersion === MARK_VERSION) return step
  const { name, state, effect } = step
  const hasResult = state === 'done' || state === 'refused'
  const output = step.output && { output: encryptedStep(step.output, id, ring) }
  if (effect === undefined) return { ...step, ...(hasResult && encryptedResult(step, id, name, ring)), ...output }
  const result = hasResult ? encryptedAnswer(step, id, name, ring) : {}
  const request = encryptText(effect.request, stepPlace('request', id, name), ring)
  const requestHash = encryptText(effect.requestHash, stepPlace('hash', id, name), ring)
  const facts = effect.facts && {
    facts: encryptText(effect.facts, stepPlace('facts', id, name), ring),
    referenceHash: referenceHashOf(effect, ring.keys.get(ring.current)),
  }
  return { ...step, ...result, effect: { ...effect, request, requestHash, ...facts } }
}

function decryptedStep(step: StepRecord, id: string, ring: KeyRing): StepRecord {
  const { name, state, effect, result, resultVersion } = step
  if (name === RESTORED_STEP || resultVersion === MARK_VERSION) return step
  const hasResult = (state === 'done' || state === 'refused' || result !== null) && resultVersion !== NO_RESULT
  if (hasResult && !isEncryptedResult(resultVersion) && ring.refusePlain) {
    throw new OnceError('STEP_CHANGED', `the result of step "${name}" is not encrypted, and refusePlain is set`, {
      hint: 'Find out which process wrote it. If you trust the data, remove refusePlain until the operation has ended.',
    })
  }
  const plain =
    (result === null && step.isLeftOut !== true) || !isEncryptedResult(resultVersion)
      ? {}
      : {
          result: result && decryptText(result, stepPlace('result', id, name), ring),
          resultVersion: resultVersion - ENCRYPTED,
        }
  if (effect === undefined || !isEncrypted(effect.requestHash)) return { ...step, ...plain }
  const open = (part: 'request' | 'hash' | 'facts', text: string) =>
    isEncrypted(text) ? (decryptText(text, stepPlace(part, id, name), ring) ?? '') : text
  const request = { request: open('request', effect.request), requestHash: open('hash', effect.requestHash) }
  const facts = effect.facts && { facts: open('facts', effect.facts) }
  return { ...step, ...plain, effect: { ...effect, ...request, ...facts } }
}

/** @throws {OnceError} SECRET_MISSING, RESULT_UNAVAILABLE. */
export function decryptedOutput(row: OutputRow, id: string, ring: KeyRing): OutputRow {
  const { name, result, resultVersion } = row
  if (result === null) return row
  if (isEncryptedResult(resultVersion))
    return {
      name,
      result: decryptText(result, stepPlace('result', id, name), ring),
      resultVersion: resultVersion - ENCRYPTED,
    }
  if (ring.refusePlain) throw new OnceError('RESULT_UNAVAILABLE', 'the output is not encrypted, and refusePlain is set')
  return row
}

/**
 * Refuses to begin if another process has encrypted steps that this one cannot read. @throws {OnceError}
 * SECRET_MISSING.
 */
export function refuseEncrypted(steps: readonly StepRecord[]): void {
  for (const { result, resultVersion, effect } of steps) {
    if (isEncryptedResult(resultVersion)) throw keyMissing(result ?? '')
    if (isEncrypted(effect?.requestHash)) throw keyMissing(effect.requestHash)
  }
}
