/**
 * Update expressions: the changes of an operation's document, as expressions for `$set` in a pipeline.
 *
 * @module
 */

import type { Outcome, RowWrite } from '../../../../contracts/store/job/job-changes.ts'
import type { JobEvent } from '../../../../contracts/store/job/job-event.ts'
import type { Lease, NewJob } from '../../../../contracts/store/job/job-store.ts'
import {
  ATTEMPT_ENDS,
  DETAIL_CHARS_MAX,
  detailsIn,
  failureText,
  summaryIn,
} from '../../../../domain/stored/failure-text.ts'
import { randomUUID } from '../../../../shared/crypto.ts'
import { refuseTooLarge } from '../connection/errors.ts'
import { fromNow, literal, literals, NOW } from '../connection/expressions.ts'
import type { Document } from '../driver-types.ts'
import { finishedFields, OPERATION_FORMAT } from '../operation/documents.ts'
import { EVENTS_MAX, type JobDocument, type JobFields } from './documents.ts'

/** Of a document's 16 MiB, this leaves room for a history that grows later. */
export const JOB_BYTES_MAX: number = 15 * 1024 * 1024
/** The fields that `finishedWith` leaves as they are. */
const UNCHANGED = { id: '', scope: '', fingerprint: { value: new Uint8Array(), mode: 'raw', keyId: null } } as const

/** A filter: the lease is live, by the database's clock. */
export function ownedBy({ token, fence }: Lease): Document {
  return { token, state: 'processing', 'job.fence': Number(fence), $expr: { $gt: ['$job.leaseUntil', NOW] } }
}

/** A filter: no write has come since `job` was read. */
export function unchanged({ token, state, job }: JobDocument): Document {
  return { token, state, 'job.revision': job.revision, 'job.leaseUntil': job.leaseUntil }
}

export function jobFields(values: Partial<JobFields>): Document {
  return Object.fromEntries(Object.entries(literals(values)).map(([name, value]) => [`job.${name}`, value]))
}

/**
 * A whole document, for `$replaceWith`.
 *
 * @param leaseMs - Set if this is also the first claim.
 */
export function newJobFields(
  job: NewJob,
  dueInMs: number,
  { leaseMs, behind = null }: { readonly leaseMs?: number | undefined; readonly behind?: string | null } = {},
): Document {
  const { token, scope, kind, version, payload } = job
  refuseTooLarge('The payload of the job', [payload, job.fingerprint.memberDigests, scope], JOB_BYTES_MAX)
  const claims = leaseMs === undefined ? 0 : 1
  // The first owner knows its token without a read.
  const life = leaseMs === undefined ? randomUUID() : token
  const counts = { fence: claims, claims, failures: 0, eventCount: 0 }
  const empty = { reason: null, steppedAt: null, committing: [], isResolved: false, events: [] }
  return {
    ...literals({ format: OPERATION_FORMAT, token, scope, state: 'processing', fingerprint: fingerprintOf(job) }),
    job: {
      ...literals({ kind, version, payload, behind, life, revision: token, ...counts, ...empty }),
      ...(job.trace !== undefined && literals({ trace: job.trace })),
      ...(job.retentionMs !== undefined && literals({ retentionMs: job.retentionMs })),
      ...(job.startedBy !== undefined && literals({ startedBy: job.startedBy })),
      ...(job.family !== undefined && { family: literals({ ...job.family }) }),
      ...(job.hasLine === true && literals({ line: dueInMs === 0 ? scope : '' })),
      ...(job.compensatesEarly === true && literals({ compensatesEarly: true })),
      ...(job.headStartMs !== undefined && literals({ headStartMs: job.headStartMs })),
      createdAt: NOW,
      leaseUntil: leaseMs === undefined ? null : fromNow(leaseMs),
      dueAt: kind === null ? null : fromNow(dueInMs),
    },
  }
}

/** A job that was never claimed gets the content of a newer one. */
export function replacedBy(job: NewJob, delayMs: number | null): Document {
  const { token, version, payload } = job
  refuseTooLarge('The payload of the job', [payload, job.fingerprint.memberDigests, job.scope], JOB_BYTES_MAX)
  return {
    ...literals({ token, fingerprint: fingerprintOf(job) }),
    ...jobFields({ version, payload }),
    ...(job.trace !== undefined && jobFields({ trace: job.trace })),
    ...(job.retentionMs !== undefined && jobFields({ retentionMs: job.retentionMs })),
    ...(job.startedBy !== undefined && jobFields({ startedBy: job.startedBy })),
    ...(job.family !== undefined && { 'job.family.causes': literal(job.family.causes) }),
    ...(delayMs !== null && {
      'job.dueAt': { $min: [fromNow(delayMs), { $add: ['$job.createdAt', job.delayMaxMs ?? null] }] },
    }),
    ...(job.hasLine === true && jobFields({ line: delayMs === 0 ? job.scope : '' })),
    'job.compensatesEarly': job.compensatesEarly ?? '$$REMOVE',
    'job.headStartMs': job.headStartMs ?? '$$REMOVE',
    ...happened('replaced'),
  }
}

/** A closure is never due, because no worker can run it. */
export function dueIn(ms: number | null): Document {
  return { 'job.dueAt': ms === null ? null : { $cond: [{ $eq: ['$job.kind', null] }, null, fromNow(ms)] } }
}

export function leasedFor(leaseMs: number): Document {
  return { 'job.leaseUntil': fromNow(leaseMs), ...dueIn(leaseMs) }
}

export function dueNow(): Document {
  return { state: 'processing', 'job.leaseUntil': null, ...dueIn(0) }
}

export function parked(reason: string): Document {
  return { state: 'parked', ...jobFields({ reason, leaseUntil: null, dueAt: null }), ...happened('parked', reason) }
}

/** Scope and fingerprint stay those of the first claim. */
export function finishedWith(record: Outcome): Document {
  refuseTooLarge('The outcome', [record.outcome, record.response], JOB_BYTES_MAX)
  const { scope: _scope, fingerprint: _fingerprint, ...outcome } = finishedFields({ ...record, ...UNCHANGED })
  return { ...outcome, ...jobFields({ payload: null, reason: null, leaseUntil: null, dueAt: null, committing: [] }) }
}

export function fieldsOf(write: RowWrite): Document {
  switch (write.do) {
    case 'set': {
      const { token, ...fields } = write.fields
      refuseTooLarge('The payload of the job', [fields.payload], JOB_BYTES_MAX)
      return { ...jobFields(fields), ...(token !== undefined && { token: literal(token) }) }
    }
    case 'markCancelled':
      return { 'job.version': { $multiply: ['$job.version', -1] } }
    case 'makeDue':
      return { ...dueNow(), ...dueIn(write.delayMs) }
    case 'alertOwner':
      return jobFields({ isResolved: true })
    case 'finish':
      return { ...finishedWith(write.outcome), ...(write.isProvisional === true && { provisional: true }) }
    case 'makeFinal':
      return { provisional: '$$REMOVE' }
    case 'log':
      return happened(write.event, write.detail)
    case 'addLateSignal':
      return { 'job.lateSignals': { $concatArrays: [{ $ifNull: ['$job.lateSignals', []] }, literal([write.name])] } }
  }
}

/** Appends to the history. A pipeline's stage reads the old fence, so a takeover passes the new one. */
export function happened(
  event: JobEvent['event'],
  detail: string | null = null,
  fence?: number,
  before: unknown = '$job.events',
): Document {
  const details = ATTEMPT_ENDS.includes(event) ? detailsIn(detail) : undefined
  const kept = detail && failureText(shortened(summaryIn(detail)), details)
  const entry = { at: NOW, fence: fence ?? '$job.fence', event, detail: literal(kept) }
  return {
    'job.events': { $slice: [{ $concatArrays: [before, [entry]] }, -EVENTS_MAX] },
    'job.eventCount': { $add: ['$job.eventCount', 1] },
  }
}

/** The history as `repeats` of a release leaves it. */
export function withoutLastLook(fence: number): Document {
  const is = (event: JobEvent['event'], at: number) => ({
    $eq: [
      ['$$this.event', '$$this.fence'],
      [event, at],
    ],
  })
  const where = (cond: Document) => ({ $filter: { input: '$job.events', cond } })
  const [released, claimed] = [is('released', fence - 1), is('takenOver', fence)]
  return { $cond: [{ $size: where(released) }, where({ $not: { $or: [released, claimed] } }), '$job.events'] }
}

export function shortened(text: string): string {
  return text.slice(0, DETAIL_CHARS_MAX)
}

function fingerprintOf({ fingerprint: { value, mode, keyId, memberDigests } }: NewJob): Document {
  return { value, mode, keyId, memberDigests }
}
