/**
 * The documents of leased operations. Lease, counts and history are the member `job` of the operation's own document, so a
 * takeover and a renewal are one write each, without a transaction that a killed process could leave open.
 *
 * @module
 */

import type { RefusedState } from '../../../../contracts/store/effect/refused-work.ts'
import type { UnaccountedEffect } from '../../../../contracts/store/effect/unaccounted-calls.ts'
import type { Family } from '../../../../contracts/store/job/family.ts'
import type { JobEvent } from '../../../../contracts/store/job/job-event.ts'
import type { TenantLimit } from '../../../../contracts/store/job/tenant-limits.ts'
import type { EffectRow, StepRow } from '../../../../domain/stored/step-rows.ts'
import { OPERATIONS, type OperationDocument, type UnfinishedDocument } from '../operation/documents.ts'
import { type CollectionDeclaration, PREFIX, wherePresent } from '../schema/collection-declaration.ts'

export const STEP_FORMAT = 1
export const UNACCOUNTED_FORMAT = 1
export const LATEST_FORMAT = 1
export const TENANT_FORMAT = 1

/** A job keeps the newest entries of its history. */
export const EVENTS_MAX = 200

/** Has the format number of its document. */
export interface JobFields {
  readonly kind: string | null
  readonly version: number
  /** Null once the operation has an outcome, like `reason`, `leaseUntil` and `dueAt`. An operation with left steps keeps it. */
  readonly payload: string | null
  readonly fence: number
  readonly claims: number
  readonly failures: number
  readonly excused?: { readonly attempts: number; readonly waitingSince: Date | null } | undefined
  readonly reason: string | null
  readonly behind: string | null
  /** As in `RunFacts`. */
  readonly compensates?: boolean | undefined
  readonly compensatesEarly?: boolean | undefined
  readonly replacedBy?: string | undefined
  readonly trace?: string | undefined
  readonly retentionMs?: number | undefined
  readonly startedBy?: string | undefined
  readonly family?: Family | undefined
  /** Random; distinguishes the operation from a later one that reuses its expired key. */
  readonly life: string
  /** Random; every write except a renewal sets a new one. Writes outside a transaction compare it. */
  readonly revision: string
  readonly createdAt: Date
  readonly leaseUntil: Date | null
  /** The end of the lease while there is one. Null if no worker will take the operation. */
  readonly dueAt: Date | null
  /** Its scope while it stands in line (./turns.ts), and empty while it waits for its time. Absent without `limit.perScope`. */
  readonly line?: string | undefined
  readonly headStartMs?: number | undefined
  /** When the newest step was added. */
  readonly steppedAt: Date | null
  /** Ids of steps whose transaction has passed the fence, and may not have ended (./steps.ts). */
  readonly committing: readonly string[]
  /** An effect was resolved during this ownership. */
  readonly isResolved: boolean
  /** The job waits while `waitsUntil` equals `dueAt`. So every claim, signal, cancel and outcome ends the wait. */
  readonly waitsFor?: string | undefined
  readonly waitsUntil?: Date | undefined
  readonly signals?: number | undefined
  readonly lateSignals?: readonly string[] | undefined
  /** A verdict may leave a step, so the outcome needs a transaction. */
  readonly hasLeft?: true | undefined
  /** Set while it is listed as refused (./refused-work-list.ts). */
  readonly refused?: { readonly state: RefusedState; readonly at: Date } | undefined
  /** The run that a redrive has started for this refused job. */
  readonly rerun?: string | undefined
  readonly events: readonly EventFields[]
  /** Also counts the entries that `events` has dropped. */
  readonly eventCount: number
}

export interface EventFields extends Pick<JobEvent, 'event' | 'detail'> {
  readonly at: Date
  readonly fence: number
}

export type JobDocument = UnfinishedDocument<JobFields> & { readonly job: JobFields }

export const UNFINISHED: readonly JobDocument['state'][] = ['processing', 'unknown', 'parked']

/** A query needs this filter to use the index `due`. */
export const HAS_DUE_TIME = { 'job.dueAt': { $type: 'date' } } as const

/** A query needs this filter to use the index `line`. */
const HAS_LINE = { 'job.line': { $type: 'string' }, 'job.dueAt': { $type: 'date' } } as const

/** A query needs this filter to use the index `headStart`. */
export const HAS_HEAD_START = { 'job.headStartMs': { $gt: 0 }, 'job.dueAt': { $type: 'date' } } as const

/** A query needs this filter to use the index `begun`, which has only the jobs that stand in line for a further attempt. */
export const HAS_BEGUN = { 'job.fence': { $gt: 0 } } as const

/** The branches of an `$or`. */
export const HAS_FAILED = [{ 'job.failures': { $gt: 0 } }, { 'job.claims': { $gt: 2 } }] as const

/** The filter of the index `signals` (./backfill-unread-signals.ts). */
export const ENDED_WITH_SIGNALS = { 'job.signals': { $gt: 0 }, state: { $in: ['succeeded', 'rejected'] } } as const

/** These indexes leave ordinary finished records out, and `troubled` also healthy jobs. */
export const JOBS: CollectionDeclaration<OperationDocument<JobFields>> = {
  name: OPERATIONS.name,
  shardKey: OPERATIONS.shardKey,
  indexes: [
    { name: 'due', key: { 'job.kind': 1, 'job.version': 1, 'job.dueAt': 1 }, partialFilterExpression: HAS_DUE_TIME },
    {
      name: 'line',
      key: { 'job.kind': 1, 'job.version': 1, 'job.line': 1, 'job.dueAt': 1 },
      partialFilterExpression: HAS_LINE,
    },
    // The further field only makes its key differ from that of `line`.
    {
      name: 'begun',
      key: { 'job.kind': 1, 'job.version': 1, 'job.line': 1, 'job.dueAt': 1, 'job.fence': 1 },
      partialFilterExpression: { ...HAS_DUE_TIME, 'job.line': { $gt: '' }, ...HAS_BEGUN },
    },
    {
      name: 'headStart',
      key: { 'job.kind': 1, 'job.version': 1, 'job.line': 1, 'job.headStartMs': -1, 'job.dueAt': 1 },
      partialFilterExpression: HAS_HEAD_START,
    },
    {
      name: 'unfinished',
      key: { state: 1, 'job.createdAt': 1, _id: 1 },
      partialFilterExpression: { state: { $in: UNFINISHED } },
    },
    {
      name: 'troubled',
      key: { 'job.dueAt': 1, 'job.createdAt': 1 },
      partialFilterExpression: { state: 'processing', $or: [{ 'job.dueAt': { $type: 'null' } }, ...HAS_FAILED] },
    },
    { name: 'signals', key: { 'job.signals': 1 }, partialFilterExpression: ENDED_WITH_SIGNALS },
    wherePresent('parent', 'job.family.parent'),
  ],
}

export interface StepDocument extends Omit<StepRow, 'fence' | 'effect'> {
  /** `OPERATION/NAME`. */
  readonly _id: string
  readonly format: number
  readonly operation: string
  readonly fence: number
  readonly effect?: EffectFields | undefined
  /** Only of a transaction. Absent if an earlier release wrote it. */
  readonly createdAt?: Date | undefined
  /** Only of a memo, for the start of a sleep (./doubt.ts). Absent if an earlier release wrote it. */
  readonly storedAt?: Date | undefined
}

/** An erased `request` is the text `null`. */
export interface EffectFields extends Omit<EffectRow, 'firstAttemptAtMs' | 'lastAttemptAtMs' | 'unknownSinceMs'> {
  readonly firstAttemptAt: Date
  readonly lastAttemptAt: Date
  readonly unknownSince: Date | null
  readonly accountedRows?: number | undefined
}

/** A query needs these filters to use the indexes `reference` and `resultId`. Every release's erasure takes a call out of both. */
export const HAS_FACTS = { 'effect.facts': { $type: 'string' } } as const
export const HAS_RESULT = { type: 'effect', result: { $type: 'string' } } as const

const CALLED = { name: 1, 'effect.lastAttemptAt': 1, operation: 1 } as const

/** The steps of one operation share a shard, so `_id` is unique. */
export const STEPS: CollectionDeclaration<StepDocument> = {
  name: `${PREFIX}step`,
  shardKey: { operation: 'hashed' },
  indexes: [
    { name: 'position', key: { operation: 1, position: 1 } },
    wherePresent('providerKey', 'effect.providerKey'),
    wherePresent('formerKeys', 'effect.formerKeys'),
    {
      name: 'reference',
      key: { 'effect.referenceHash': 1, 'effect.firstAttemptAt': 1 },
      partialFilterExpression: HAS_FACTS,
    },
    { name: 'resultId', key: { idHash: 1, 'effect.firstAttemptAt': 1 }, partialFilterExpression: HAS_RESULT },
    { name: 'called', key: CALLED, partialFilterExpression: { 'effect.lastAttemptAt': { $exists: true } } },
    // The further field only makes its key differ from that of `called`.
    {
      name: 'calledAgain',
      key: { ...CALLED, 'effect.attempts': 1 },
      partialFilterExpression: { 'effect.attempts': { $gt: 1 } },
    },
  ],
}

/** Outlives its operation. */
export interface UnaccountedDocument extends Omit<UnaccountedEffect, 'id' | 'ageMs'> {
  /** JSON list of the operation's `life`, the effect and, for an extra call, the provider's key. */
  readonly _id: string
  readonly format: number
  readonly operation: string
  readonly foundAt: Date
  /** Null while it waits for a person. */
  readonly accountedAt: Date | null
}

export const UNACCOUNTED: CollectionDeclaration<UnaccountedDocument> = {
  name: `${PREFIX}unaccounted`,
  indexes: [
    { name: 'open', key: { accountedAt: 1, foundAt: 1 } },
    { name: 'providerKey', key: { providerKey: 1 } },
  ],
}

/** Names the newest job of a key that was started with `whenExists: 'latest'`, and is removed with that job. */
export interface LatestDocument {
  /** The id that is derived from the key. */
  readonly _id: string
  readonly format: number
  readonly job: string
  /** The runs that were unfinished when `job` was stored, and then `job`. Stale if it ends otherwise. */
  readonly runs?: readonly string[] | undefined
}

export const LATEST: CollectionDeclaration<LatestDocument> = {
  name: `${PREFIX}latest`,
  indexes: [{ name: 'job', key: { job: 1 } }],
}

/** The numbers of one scope, or in a second document its last turn. */
export interface TenantDocument extends TenantLimit {
  /** `limit` or `turn`, the kind and the scope, with spaces between them. */
  readonly _id: string
  readonly format: number
  readonly scope: string
  readonly turnAtMs?: number | undefined
}

/** Not among the controls, because a claim reads all of those. */
export const TENANTS: CollectionDeclaration<TenantDocument> = { name: `${PREFIX}tenant`, indexes: [] }

export const JOB_COLLECTIONS: readonly CollectionDeclaration[] = [JOBS, STEPS, UNACCOUNTED, LATEST, TENANTS]

/** `former` of the acts `operation.resolve`, `operation.redrive`, `operation.finish` and `effect.resolve`. */
export interface FormerJob extends Pick<JobDocument, 'token' | 'state'> {
  /** Without `payload` for `effect.resolve`, which does not change it. */
  readonly job: Omit<JobFields, 'events' | 'payload'> & { readonly payload?: string | null | undefined }
  /** The effect of `effect.resolve`. Its `request` is not copied: the act leaves that in the step. */
  readonly step?: StepDocument | undefined
  /** The operation had an owner, which may have read the proof. */
  readonly wasHeld: boolean
  /** The actor that resolved the call; null if no later proof can take the place of this one. */
  readonly actor: string | null
}
