/**
 * Resolve: a proven result is attached to an unknown effect or operation, by a webhook, by a program or by a person.
 *
 * Every resolution names its result, its actor and its reason; the audit row is written in the same transaction. (R46,
 * I11, I16)
 *
 * @module
 */

import type { Act } from '../../contracts/store/act.ts'
import type { EffectProof, JobEvent, JobRecord, JobSummary, ResolveAnswer } from '../../contracts/store/job.ts'
import type { UnaccountedEffect } from '../../contracts/store/unaccounted.ts'
import { randomUUID } from '../../shared/crypto.ts'
import { loggable } from '../../shared/loggable.ts'
import { describe, integerOption, refuseUnknownOptions } from '../../shared/options.ts'
import { isReconciled, type Reconciled } from '../effect/options.ts'
import type { Engine } from '../operation/engine.ts'
import { identify, type ScopeInput } from '../operation/identity.ts'
import { encodeOutcome, OUTCOME_VERSION } from '../operation/outcome.ts'
import { RETENTION_DEFAULT_MS } from '../operation/retention.ts'
import { checkAct } from '../repair/act.ts'
import { outcomeFromOutside, proofFromOutside } from './outside.ts'

/** Names an effect by its operation and name or by the key that the provider got; or names an operation. */
export type ResolveReference =
  | { readonly scope: ScopeInput; readonly key: string; readonly effect: string }
  | { readonly providerKey: string }
  | { readonly scope: ScopeInput; readonly key: string; readonly effect?: undefined }
  /** As `once.admin.unfinished` lists it. */
  | { readonly id: string; readonly effect?: string | undefined }

/** Names an operation. */
export type OperationReference = { readonly scope: ScopeInput; readonly key: string } | { readonly id: string }

/** Attaches a proof: `found(value)` or `notApplied()`. */
export async function resolve<Tx>(
  engine: Engine<Tx>,
  reference: ResolveReference,
  proof: Reconciled<unknown>,
  act: Act,
): Promise<ResolveAnswer> {
  checkAct(act)
  if (!isReconciled(proof) || proof.kind === 'stillUnknown') {
    throw new TypeError('once.admin.resolve takes found(value) or notApplied() as proof')
  }
  const value = proof.kind === 'found' ? encodeOutcome(proof.value, engine.outcomeBytesMax) : null
  checkReference(reference)
  const { jobs } = engine.store
  if ('providerKey' in reference) {
    if (!isName('once.admin.resolve providerKey', reference.providerKey)) return 'notFound'
    return await jobs.resolveEffect(
      reference,
      await proofFromOutside(engine, reference, effectProof(proof, value)),
      act,
    )
  }
  const id = idOf(reference)
  if (reference.effect !== undefined) {
    if (!isName('once.admin.resolve effect', reference.effect)) return 'notFound'
    const effect = { id, name: reference.effect }
    return await jobs.resolveEffect(effect, await proofFromOutside(engine, effect, effectProof(proof, value)), act)
  }
  const job = await jobs.find(id)
  if (job === undefined) {
    return (await engine.store.operations.lookup(id)) === undefined ? 'notFound' : 'decided'
  }
  const state = proof.kind === 'found' ? 'succeeded' : 'rejected'
  const { scope, fingerprint } = job
  const named = { id, scope, token: randomUUID(), state, fingerprint } as const
  const outcome = { outcomeVersion: OUTCOME_VERSION, outcome: value }
  const stored = proof.kind === 'found' ? outcomeFromOutside(engine, job, outcome) : outcome
  const kept = { ...stored, retentionMs: RETENTION_DEFAULT_MS }
  const record = { ...named, ...kept, ...(proof.kind === 'found' ? {} : { notApplied: true as const }) }
  return await jobs.resolveOperation(record, act)
}

/** Makes a parked or unknown operation due again, with a fresh budget. (SC54) */
export async function redrive<Tx>(
  engine: Engine<Tx>,
  reference: OperationReference,
  act: Act,
): Promise<'redriven' | 'notFound' | 'busy'> {
  checkAct(act)
  return await engine.store.jobs.redrive(idOf(reference), act)
}

export interface UnaccountedFilter {
  /** Default 100; 1 to 1_000. */
  readonly limit?: number | undefined
}

export async function unaccounted<Tx>(
  engine: Engine<Tx>,
  filter: UnaccountedFilter = {},
): Promise<readonly UnaccountedEffect[]> {
  refuseUnknownOptions('once.admin.unaccounted', filter, ['limit'])
  return await engine.store.jobs.unaccounted(limitOf(filter))
}

/** A person has undone or accepted the call with this key. */
export async function accountFor<Tx>(
  engine: Engine<Tx>,
  { providerKey }: { readonly providerKey: string },
  act: Act,
): Promise<'accounted' | 'notFound' | 'busy'> {
  checkAct(act)
  if (!isName('once.admin.accountFor providerKey', providerKey)) return 'notFound'
  return await engine.store.jobs.accountFor(providerKey, act)
}

export interface UnfinishedFilter {
  /** Default: `unknown` and `parked`. */
  readonly states?: readonly JobRecord['state'][] | undefined
  /** Default 100; 1 to 1_000. */
  readonly limit?: number | undefined
  /** The last id of the previous page. */
  readonly after?: string | undefined
}

export async function unfinished<Tx>(
  engine: Engine<Tx>,
  filter: UnfinishedFilter = {},
): Promise<readonly JobSummary[]> {
  refuseUnknownOptions('once.admin.unfinished', filter, ['states', 'limit', 'after'])
  const states = filter.states ?? ['unknown', 'parked']
  if (states.some((state) => !['processing', 'unknown', 'parked'].includes(state))) {
    throw new TypeError('once.admin.unfinished states takes processing | unknown | parked')
  }
  const limit = limitOf(filter)
  if (filter.after !== undefined) checkId(filter.after)
  return (await engine.store.jobs.list({ states, limit, after: filter.after })).map((job) => loggable({ ...job }))
}

export async function history<Tx>(engine: Engine<Tx>, reference: OperationReference): Promise<readonly JobEvent[]> {
  return (await engine.store.jobs.history(idOf(reference))).map((event) => loggable({ ...event }))
}

function limitOf({ limit }: { readonly limit?: number | undefined }): number {
  return integerOption('limit', limit, { min: 1, max: 1_000, default: 100 })
}

function effectProof(proof: Reconciled<unknown>, result: string | null): EffectProof {
  return proof.kind === 'found' ? { state: 'done', result, resultVersion: OUTCOME_VERSION } : { state: 'notApplied' }
}

/** False if no effect can have this name. Webhooks carry untrusted text, some of which stores refuse. */
export function isName(option: string, name: unknown): boolean {
  if (typeof name !== 'string') throw new TypeError(`${option} takes text, got ${describe(name)}`)
  return name !== '' && !name.includes('\0') && name.isWellFormed()
}

export function idOf(reference: OperationReference): string {
  checkReference(reference)
  return 'id' in reference ? checkId(reference.id) : identify(reference.scope, reference.key).id
}

function checkReference(reference: unknown): void {
  if (typeof reference === 'object' && reference !== null) return
  throw new TypeError(`an operation is named by { scope, key } or { id }, got ${describe(reference)}`)
}

function checkId(id: string): string {
  if (typeof id !== 'string' || !/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(id)) {
    throw new TypeError(`an operation's id is a UUID in lower case, got ${describe(id)}`)
  }
  return id
}
