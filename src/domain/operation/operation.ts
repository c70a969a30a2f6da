/**
 * Operation: the caller's scope, key and payload, and the outcome that it gets.
 *
 * @module
 */

import { ERASED } from '../../contracts/store/admin/eraser.ts'
import type {
  Attempt,
  FoundRecord,
  NewRecord,
  OperationRecord,
  UnfinishedRecord,
} from '../../contracts/store/operation/operation-store.ts'
import { type Difference, NO_SECRETS } from '../../fingerprint/difference.ts'
import { type Fingerprint, fingerprint } from '../../fingerprint/fingerprint.ts'
import {
  type AskedFingerprint,
  type FingerprintSecrets,
  matchesStored,
  storedFingerprint,
} from '../../fingerprint/stored.ts'
import { randomUUID } from '../../shared/crypto.ts'
import { OnceError } from '../../shared/errors.ts'
import { refuseUnknownOptions } from '../../shared/options.ts'
import { type DateLike, epochMsOf } from '../../shared/time-values.ts'
import { likelyKeyTimeMs } from '../retention/key-age.ts'
import { identify, type ScopeInput } from './identity.ts'
import { isFinished } from './is-finished.ts'
import { decodeOutcome, type EncodedOutcome, encodeOutcome, erased, OUTCOME_VERSION } from './outcome.ts'
import type { Rejected } from './rejected.ts'
import type { KeptResponse } from './work-result.ts'

interface Intent {
  /** Tenant and kind of operation. The same key in another scope is another operation. */
  readonly scope: ScopeInput
  /** Names the intent: the caller creates it once and sends it with every retry. 1 to 255 bytes. */
  readonly key: string
  /** When the key was made, for `whenExpired`. Default: the time in a key that is a UUIDv7 or a ULID. */
  readonly madeAt?: DateLike | undefined
  /**
   * Only for Cosmos DB and other partitioned stores, which need it: the partition that the work writes to. Every retry must
   * name the same, because the key in another partition is another operation.
   */
  readonly partition?: string | undefined
}

/** An operation: scope, key and payload. */
export type Operation = Intent &
  (
    | {
        /** Every value that changes the effect, as plain JSON data; null if the key alone is enough. */
        readonly payload: unknown
        /**
         * Paths of members that may change between retries, such as `sentAt`. They are not compared. Default none.
         *
         * @remarks
         * Paths are written as for the option of routes, such as `items[*].trace`. The work still gets the whole payload. In
         * `once.run`, read an ignored field in `op.memo` before you put it into a call, because a retry brings its own value.
         */
        readonly ignoreMembers?: readonly string[] | undefined
        readonly fingerprint?: undefined
      }
    | {
        readonly payload?: undefined
        readonly ignoreMembers?: undefined
        /** Instead of `payload`: a fingerprint from `fingerprint` or `requestFingerprint`. */
        readonly fingerprint: Fingerprint
      }
  )

/** The outcome of successful work. */
export interface Succeeded<T> {
  readonly state: 'succeeded'
  readonly value: T
  readonly rejection?: undefined
  /** True if this call returned an outcome that was already stored. */
  readonly replayed: boolean
}

/** The outcome of work that returned `rejected(...)`. */
export interface RejectedOutcome<R> {
  readonly state: 'rejected'
  readonly value?: undefined
  readonly rejection: R
  readonly replayed: boolean
}

/** The outcome of an operation. The first caller and every retry get the same. */
export type Outcome<T, R = never> = Succeeded<T> | ([R] extends [never] ? never : RejectedOutcome<R>)

/** The rejections among the values that a work returns. */
export type RejectionOf<W> = Awaited<W> extends infer V ? (V extends Rejected<infer R> ? R : never) : never

/** The outcome of a work that returns `W`. */
export type OutcomeOfWork<W> = Outcome<Exclude<Awaited<W>, Rejected<unknown>>, RejectionOf<W>>

const MEMBERS = ['scope', 'key', 'payload', 'fingerprint', 'madeAt', 'ignoreMembers', 'partition']

/** A new attempt of the operation: its identity, its fingerprint and a fresh token. */
export function newAttempt(operation: Operation): Attempt {
  if (typeof operation !== 'object' || operation === null) throw new TypeError('an operation is an object')
  refuseUnknownOptions('operation', operation, MEMBERS)
  const { id, scope, partition } = identify(operation.scope, operation.key, operation.partition)
  return { id, scope, partition, token: randomUUID(), fingerprint: fingerprintOf(operation), made: madeOf(operation) }
}

function madeOf({ key, madeAt }: Operation): Attempt['made'] {
  const atMs = madeAt === undefined ? likelyKeyTimeMs(key) : epochMsOf(madeAt)
  if (Number.isNaN(atMs)) throw new TypeError('madeAt takes a valid Date')
  return atMs === undefined ? undefined : { atMs, key }
}

function fingerprintOf(operation: Operation): Fingerprint {
  const given: Fingerprint | undefined = operation.fingerprint
  if (given === undefined) {
    if (!('payload' in operation) || operation.payload === undefined) {
      throw new TypeError('an operation needs payload (null if the key alone is enough) or fingerprint')
    }
    return fingerprint(operation.payload)
  }
  if (operation.payload !== undefined) throw new TypeError('give payload or fingerprint, not both')
  if (operation.ignoreMembers !== undefined) throw new TypeError('ignoreMembers needs payload')
  if (typeof given !== 'object' || given === null || !isFingerprint(given)) {
    throw new TypeError('operation.fingerprint must come from fingerprint() or requestFingerprint()')
  }
  return given
}

function isFingerprint({ value, mode }: Fingerprint): boolean {
  return value instanceof Uint8Array && value.byteLength === 32 && ['canonical', 'raw', 'parsed'].includes(mode)
}

interface RecordOptions {
  readonly secrets: FingerprintSecrets | undefined
  readonly retentionMs: number
  readonly response?: KeptResponse | undefined
}

/** The record that this attempt stores if it commits. */
export function newRecord(
  attempt: Attempt,
  state: OperationRecord['state'],
  value: unknown,
  options: RecordOptions & { readonly bytesMax: number },
): NewRecord {
  const encoded = { outcome: encodeOutcome(value, options.bytesMax), outcomeVersion: OUTCOME_VERSION }
  return recordWith(attempt, state, encoded, options)
}

/** The same with an outcome that is encoded already. */
export function recordWith(
  attempt: Attempt,
  state: OperationRecord['state'],
  { outcome, outcomeVersion }: EncodedOutcome,
  { secrets, retentionMs, response }: RecordOptions,
): NewRecord {
  return {
    id: attempt.id,
    scope: attempt.scope,
    partition: attempt.partition,
    token: attempt.token,
    state,
    fingerprint: storedFingerprint(attempt.fingerprint, secrets),
    outcomeVersion,
    outcome,
    retentionMs,
    response: response?.bytes,
    responseRetentionMs: response?.retentionMs,
  }
}

/**
 * The outcome of a stored record, for a caller with this fingerprint.
 *
 * @throws {OnceError} IDEMPOTENCY_KEY_REUSED for another payload (nothing of the outcome is revealed, I4);
 *   RESULT_UNAVAILABLE when the record cannot be read, SECRET_MISSING when another process can; for a leased operation without an outcome
 *   OPERATION_IN_PROGRESS, OUTCOME_UNKNOWN, OPERATION_PARKED; NOT_APPLIED when that was proven; ERASED.
 */
export function outcomeOf<T, R>(
  record: FoundRecord,
  asked: Fingerprint,
  secrets: FingerprintSecrets | undefined,
): Outcome<T, R> {
  refuseOther(record, asked, secrets)
  if (!isFinished(record)) throw unfinished(record)
  return decodedOutcome(record, true)
}

/** Refuses a caller whose payload is not the one that the record was made with. */
export function refuseOther(
  record: Pick<OperationRecord, 'fingerprint' | 'notApplied'> & { readonly outcomeVersion?: number },
  asked: AskedFingerprint,
  shared: FingerprintSecrets | undefined,
  kind?: string | null,
): void {
  const secrets = asked.secrets?.() ?? shared
  // An erased record has no fingerprint, because its payload could be guessed from it.
  if (record.outcomeVersion === ERASED) throw erased()
  if (record.fingerprint.value.byteLength === 0) refuseNotApplied(record)
  switch (matchesStored(asked, record.fingerprint, secrets, asked.key)) {
    case 'other':
      if (asked.members?.repeats(record.fingerprint, secrets, asked.key)) return
      if (asked.sameAs?.().some((one) => matchesStored(one, record.fingerprint, secrets) === 'same')) return
      throw reused(asked.members?.differenceFrom(record.fingerprint, secrets) ?? NO_SECRETS, typeof kind === 'string')
    case 'unreadable':
      // Another process may have the secret: in a rolling deploy, or after one was removed too early.
      if (record.fingerprint.keyId !== null) {
        throw new OnceError(
          'SECRET_MISSING',
          'The record needs a key that is not in `secrets.keys` or `encryption.keys`',
        )
      }
      throw new OnceError('RESULT_UNAVAILABLE', 'The stored fingerprint is damaged')
    case 'same':
  }
}

/** Refuses an operation that was proven never to have been applied: there is no outcome, and there will be none. */
export function refuseNotApplied(record: Pick<OperationRecord, 'notApplied'>): void {
  if (record.notApplied !== true) return
  throw new OnceError('NOT_APPLIED', 'The operation was resolved as not applied')
}

/** Why a leased operation has no outcome to give. */
export function unfinished({ state, leaseLeftMs }: Pick<UnfinishedRecord, 'state' | 'leaseLeftMs'>): OnceError {
  switch (state) {
    case 'processing': {
      const retryAfterMs = Math.max(1, leaseLeftMs ?? 1_000)
      return new OnceError('OPERATION_IN_PROGRESS', 'Another process is working on this operation', { retryAfterMs })
    }
    case 'unknown':
      return new OnceError(
        'OUTCOME_UNKNOWN',
        'A call of this operation to another service may or may not have taken effect',
      )
    case 'parked':
      return new OnceError('OPERATION_PARKED', 'The operation crashed or failed too often')
  }
}

/** The outcome of a record that this caller has just written: nothing has to be compared. */
export function ownOutcome<T, R>(record: OperationRecord): Outcome<T, R> {
  return decodedOutcome(record, false)
}

function decodedOutcome<T, R>(record: OperationRecord, replayed: boolean): Outcome<T, R> {
  refuseNotApplied(record)
  const decoded = decodeOutcome(record)
  return (
    record.state === 'succeeded'
      ? { state: 'succeeded', value: decoded, replayed }
      : { state: 'rejected', rejection: decoded, replayed }
  ) as Outcome<T, R>
}

const KEY_OF_EACH_KIND =
  'For a retry, send the original payload. Within one scope, another kind of job counts as another payload, so give each kind its own key, such as `pay:ID` and `ship:ID`. After a declined payment, see "Pay again with another card" in docs/jobs/steps.md.'

/** Same scope and key, other payload. */
export function reused({ paths, text }: Difference, isJob = false): OnceError {
  const message = `The key was already used with another payload in this scope. ${text}`
  // A fingerprint covers the kind too, and a finished job keeps nothing else of it.
  const hint = (paths?.includes('(kind)') ?? isJob) ? KEY_OF_EACH_KIND : undefined
  return new OnceError('IDEMPOTENCY_KEY_REUSED', message, { differences: paths, hint })
}
