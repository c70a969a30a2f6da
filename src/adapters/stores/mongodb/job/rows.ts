/**
 * Rows: between the documents and the types of the contract.
 *
 * @module
 */

import type { JobRecord } from '../../../../contracts/store/job/job-store.ts'
import type { StepRow } from '../../../../domain/stored/step-rows.ts'
import { withWait } from '../../../../domain/stored/wait-names.ts'
import { hash } from '../../../../shared/crypto.ts'
import { refuseNewerFormat, refuseTooLarge } from '../connection/errors.ts'
import type { FinishedDocument } from '../operation/documents.ts'
import { type JobDocument, type JobFields, STEP_FORMAT, type StepDocument, UNFINISHED } from './documents.ts'

/** A document, and the database's time at which it was read. */
export type Read<T> = T & { readonly now: Date }

export type ReadJob = Read<JobDocument>

/** Any operation with a state, without its outcome. */
export type ReadOperation = ReadJob | Read<Omit<FinishedDocument<JobFields>, 'outcome' | 'response'>>

/** An operation that was leased, in any state. */
export type ReadLeased = ReadOperation & { readonly job: JobFields }

export function isUnfinished(found: ReadOperation | undefined): found is ReadJob {
  return UNFINISHED.some((state) => state === found?.state)
}

/** False for an expired record. */
export function holdsKey(found: ReadOperation | undefined): found is ReadOperation {
  return found !== undefined && (isUnfinished(found) || found.expiresAt > found.now)
}

export function isHeld({ job, now }: ReadJob): boolean {
  return job.leaseUntil !== null && job.leaseUntil > now
}

export function awaitedBy({
  waitsFor,
  waitsUntil,
  dueAt,
}: Pick<JobFields, 'waitsFor' | 'waitsUntil' | 'dueAt'>): string | undefined {
  return waitsUntil?.getTime() === dueAt?.getTime() ? waitsFor : undefined
}

export function versionOf({ token, state, job }: Pick<ReadOperation, 'token' | 'state' | 'job'>): string {
  return hash('sha256', `${token} ${state} ${job?.revision}`, 'hex').slice(0, 12)
}

export function jobRecordOf(found: ReadJob): JobRecord {
  const { _id: id, scope, state, token, fingerprint, job, now } = found
  const { kind, version, payload, claims, failures, reason, behind } = job
  const stored = { id, scope, state, token, fingerprint, kind, version, payload, claims, failures, reason, behind }
  return {
    ...stored,
    ...withWait(awaitedBy(job)),
    ...((job.signals ?? 0) > 0 && { hasSignals: true }),
    ...(job.trace !== undefined && { trace: job.trace }),
    ...(job.family !== undefined && { family: job.family }),
    ...(job.excused !== undefined && {
      excused: {
        attempts: job.excused.attempts,
        waitedMs: job.excused.waitingSince && now.getTime() - job.excused.waitingSince.getTime(),
      },
    }),
    fence: BigInt(job.fence),
    leaseLeftMs: isHeld(found) ? Number(job.leaseUntil) - now.getTime() : null,
    dueInMs: job.dueAt === null ? null : Math.max(0, job.dueAt.getTime() - now.getTime()),
    ageMs: now.getTime() - job.createdAt.getTime(),
    startedAtMs: job.createdAt.getTime(),
    life: job.life,
  }
}

/** With the shard key, which an upsert needs. */
export function stepKey(operation: string, name: string): Pick<StepDocument, '_id' | 'operation'> {
  return { _id: `${operation}/${name}`, operation }
}

/** @throws {OnceError} OUTCOME_TOO_LARGE. */
export function stepDocumentOf(operation: string, row: StepRow): StepDocument {
  const { name, position, type, state, result, resultVersion } = row
  refuseTooLarge(`Step "${name}"`, [result, row.effect?.request])
  const step = { name, position, type, state, result, resultVersion, fence: Number(row.fence) }
  const document = {
    ...stepKey(operation, name),
    format: STEP_FORMAT,
    ...step,
    ...(row.verdict && { verdict: row.verdict }),
    ...(row.extraHashes && { extraHashes: row.extraHashes }),
  }
  if (row.effect === undefined) return document
  const { firstAttemptAtMs, lastAttemptAtMs, unknownSinceMs, ...effect } = row.effect
  const instants = {
    firstAttemptAt: new Date(firstAttemptAtMs),
    lastAttemptAt: new Date(lastAttemptAtMs),
    unknownSince: unknownSinceMs === null ? null : new Date(unknownSinceMs),
  }
  return { ...document, idHash: row.idHash ?? null, effect: { ...effect, ...instants } }
}

/** @throws {OnceError} SCHEMA_NEWER. */
export function stepRowOf(document: StepDocument): StepRow {
  refuseNewerFormat('A step', document, STEP_FORMAT)
  const { name, position, type, state, result, resultVersion } = document
  const step = {
    name,
    position,
    type,
    state,
    result,
    resultVersion,
    fence: BigInt(document.fence),
    verdict: document.verdict,
  }
  if (document.effect === undefined) return step
  const { firstAttemptAt, lastAttemptAt, unknownSince, ...effect } = document.effect
  const instants = {
    firstAttemptAtMs: firstAttemptAt.getTime(),
    lastAttemptAtMs: lastAttemptAt.getTime(),
    unknownSinceMs: unknownSince?.getTime() ?? null,
  }
  return { ...step, idHash: document.idHash, extraHashes: document.extraHashes, effect: { ...effect, ...instants } }
}
