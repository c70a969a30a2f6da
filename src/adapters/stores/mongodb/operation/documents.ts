/**
 * The documents of operations: one for each key, finished or leased, so that `_id` decides between every kind of attempt.
 *
 * @module
 */

import type { Family } from '../../../../contracts/store/job/family.ts'
import type { NewRecord } from '../../../../contracts/store/operation/operation-store.ts'
import type { StoredFingerprint } from '../../../../fingerprint/stored.ts'
import { refuseTooLarge } from '../connection/errors.ts'
import { fromNow, literal, literals, NOW } from '../connection/expressions.ts'
import type { Document, MongoSession } from '../driver-types.ts'
import { BY_ID, type CollectionDeclaration, PREFIX, wherePresent } from '../schema/collection-declaration.ts'

export const OPERATION_FORMAT = 1

/** `Job` has the fields of a leased operation (../job). */
export type OperationDocument<Job = unknown> = ClaimDocument | UnfinishedDocument<Job> | FinishedDocument<Job>

interface Common {
  /** The operation's id. */
  readonly _id: string
  readonly format: number
  readonly token: string
}

/** Holds the key inside a transaction. If that commits without an outcome, the key is free. */
export interface ClaimDocument extends Common {
  readonly state?: undefined
  readonly purgeAt?: Date
}

interface Stored<Job> extends Common {
  /** JSON list of the scope's parts. */
  readonly scope: string
  readonly fingerprint: StoredFingerprint
  /** Set for a leased operation, and stays when it is finished. Documents elsewhere then belong to it (`LeasedParts`). */
  readonly job?: Job
}

/** It has no `expiresAt` and no `purgeAt`. */
export interface UnfinishedDocument<Job = unknown> extends Stored<Job> {
  readonly state: 'processing' | 'unknown' | 'parked'
}

export interface FinishedDocument<Job = unknown> extends Stored<Job> {
  readonly state: 'succeeded' | 'rejected'
  readonly notApplied?: true
  /** An operator has stored the outcome and can undo that. A look-up removes this before it returns the outcome. */
  readonly provisional?: true
  readonly outcomeVersion: number
  readonly outcome: string | null
  readonly links?: string
  /** Absent if an earlier release wrote it. */
  readonly finishedAt?: Date
  readonly expiresAt: Date
  readonly response?: Uint8Array
  readonly responseExpiresAt?: Date
  /** The earlier of `expiresAt` and `responseExpiresAt`. */
  readonly purgeAt: Date
}

export const OPERATIONS: CollectionDeclaration<OperationDocument> = {
  name: `${PREFIX}operation`,
  indexes: [
    wherePresent('purge', 'purgeAt'),
    { name: 'scope', key: { scope: 1, 'job.createdAt': 1, finishedAt: 1 }, optional: 'scope' },
  ],
  shardKey: BY_ID,
}

/** Stages that read the index `purge` from its end. It takes no hint, because it has another name after an upgrade. */
export const LAST_PURGED_FIRST: readonly Document[] = [
  { $match: { purgeAt: { $exists: true } } },
  { $sort: { purgeAt: -1 } },
]

/** An expression: whether the document holds its key. An expired record frees it at once. */
export const HOLDS_KEY: Document = {
  $and: [{ $gt: ['$state', null] }, { $or: [{ $lte: ['$expiresAt', null] }, { $gt: ['$expiresAt', NOW] }] }],
}

/** The documents of leased operations in other collections. Each method throws the driver's errors. */
export interface LeasedParts {
  /** The operations whose left steps are listed. Their records name the order, so a purge spares them. */
  spared(): Promise<readonly string[]>
  /** The ids of those children whose parent is unfinished. A purge spares them too. */
  needed(children: readonly { readonly _id: string; readonly family: Family }[]): Promise<readonly string[]>
  /** The records are removed or replaced in this transaction; their steps go with them. */
  remove(ids: readonly string[], session: MongoSession): Promise<void>
  /** The responses are erased in this transaction; the requests of their effects go with them. */
  forgetRequests(ids: readonly string[], session: MongoSession): Promise<void>
  /** So does the output of their steps, which is a part of the response. */
  removeOutput(ids: readonly string[], session: MongoSession): Promise<void>
}

/**
 * The fields of a finished record, for `$set` in a pipeline.
 *
 * @throws {OnceError} OUTCOME_TOO_LARGE.
 */
export function finishedFields(record: NewRecord): Document {
  const { token, scope, state, notApplied, outcomeVersion, outcome, response, retentionMs } = record
  const { value, mode, keyId, memberDigests } = record.fingerprint
  refuseTooLarge('The outcome', [outcome, response, memberDigests, scope])
  const fingerprint = { value, mode, keyId, memberDigests }
  const format = OPERATION_FORMAT
  const fields = literals({ format, token, scope, state, notApplied, fingerprint, outcomeVersion, outcome, response })
  const responseMs = response === undefined ? retentionMs : (record.responseRetentionMs ?? 0)
  if (record.links !== undefined) fields['links'] = literal(record.links)
  fields['finishedAt'] = fromNow(0)
  fields['expiresAt'] = fromNow(retentionMs)
  fields['purgeAt'] = fromNow(Math.min(retentionMs, responseMs))
  if (response !== undefined) fields['responseExpiresAt'] = fromNow(responseMs)
  return fields
}
