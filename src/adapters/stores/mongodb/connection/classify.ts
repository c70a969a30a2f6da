/**
 * Classify: the meaning of a driver's error. One table, one test.
 *
 * @module
 */

import type { WorkFailure } from '../../../../contracts/store/operation/operation-store.ts'
import { isError } from '../../../../shared/unknown-values.ts'

/**
 * - `connection`: no answer, no primary, or no confirmation by a majority. A write outside a transaction is undecided.
 * - `expired`: the call has used up its `maxTimeMS`. A write outside a transaction is undecided.
 * - `conflict`: another transaction has written the document. Ours was rolled back, and a fresh one may succeed.
 * - `aborted`: the server had rolled the transaction back before: after an error, its time limit or a fail-over.
 * - `duplicate`: a unique index refused the write. This rolls a transaction back too.
 * - `privilege`: the user lacks a right, or was not authenticated.
 * - `full`: Atlas blocks writes, because the cluster has used up its storage.
 * - `tooLarge`: a document or a transaction exceeds a limit of the server.
 * - `other`: any other error, also one that is not the driver's.
 */
export type ErrorKind =
  'connection' | 'expired' | 'conflict' | 'aborted' | 'duplicate' | 'privilege' | 'full' | 'tooLarge' | 'other'

// https://www.mongodb.com/docs/manual/reference/error-codes/
const BY_CODE: Readonly<Record<number, ErrorKind>> = {
  6: 'connection', // HostUnreachable
  7: 'connection', // HostNotFound
  13: 'privilege', // Unauthorized
  18: 'privilege', // AuthenticationFailed
  50: 'expired', // MaxTimeMSExpired
  64: 'connection', // WriteConcernFailed
  89: 'connection', // NetworkTimeout
  91: 'connection', // ShutdownInProgress
  112: 'conflict', // WriteConflict
  133: 'connection', // FailedToSatisfyReadPreference
  134: 'connection', // ReadConcernMajorityNotAvailableYet
  189: 'connection', // PrimarySteppedDown
  237: 'aborted', // CursorKilled
  251: 'aborted', // NoSuchTransaction
  262: 'connection', // ExceededTimeLimit
  290: 'aborted', // TransactionExceededLifetimeLimitSeconds
  388: 'tooLarge', // TransactionTooLargeForCache
  8000: 'privilege', // AtlasError: a missing right, a wrong password, or a limit of the cluster's tier
  9001: 'connection', // SocketException
  10107: 'connection', // NotWritablePrimary
  10334: 'tooLarge', // BSONObjectTooLarge
  11000: 'duplicate', // DuplicateKey
  11600: 'connection', // InterruptedAtShutdown
  11601: 'aborted', // Interrupted, as by killSessions
  11602: 'connection', // InterruptedDueToReplStateChange
  13435: 'connection', // NotPrimaryNoSecondaryOk
  13436: 'connection', // NotPrimaryOrSecondary
}

/** Atlas has this one code for all its own refusals, so only the text shows the cause. */
export const ATLAS_ERROR = 8000

const CONNECTION_NAMES =
  /^(Mongo(ose)?(Network|NetworkTimeout|ServerSelection|PoolCleared|PoolClosed|WaitQueueTimeout|WriteConcern|OperationTimeout|NotConnected|TopologyClosed|ServerClosed|ClientClosed)Error|PoolClearedOnNetworkError)$/

export function classify(error: unknown): ErrorKind {
  if (!isDriverError(error)) return 'other'
  if (CONNECTION_NAMES.test(error.name)) return 'connection'
  if (codeOf(error) === ATLAS_ERROR && error.message.includes('space quota')) return 'full'
  return BY_CODE[codeOf(error) ?? 0] ?? (hasLabel(error, 'TransientTransactionError') ? 'conflict' : 'other')
}

/** The kind of an error that a work threw. A transaction that the server has dropped, or has no room for, counts as a lost connection. */
export function failureOf(error: unknown): WorkFailure {
  // Our own errors, and those of many applications, wrap the driver's.
  const kind = classify(isDriverError(error) || !isError(error) ? error : error.cause)
  if (kind === 'conflict') return 'retry'
  return kind === 'connection' || kind === 'aborted' || kind === 'full' ? 'connectionLost' : 'other'
}

export function codeOf(error: unknown): number | undefined {
  if (!isDriverError(error)) return undefined
  // In a bulk write, older drivers leave the code of a missing majority in the result.
  const code = error.code ?? error.result?.getWriteConcernError?.()?.code
  return typeof code === 'number' ? code : undefined
}

export function hasLabel(error: unknown, label: string): boolean {
  return isDriverError(error) && error.hasErrorLabel?.(label) === true
}

/** Names the failure without values, which the messages of the server quote. */
export function nameOf(error: unknown): string {
  if (!isDriverError(error)) return isError(error) ? error.name : 'unknown'
  const code = codeOf(error)
  return code === undefined ? error.name : `${error.codeName ?? error.name} (${code})`
}

interface DriverError {
  readonly name: string
  readonly message: string
  readonly code?: unknown
  readonly codeName?: string
  readonly result?: { getWriteConcernError?(): { readonly code?: unknown } | undefined }
  hasErrorLabel?(label: string): boolean
}

export function isDriverError(error: unknown): error is DriverError {
  if (typeof error !== 'object' || error === null || !('name' in error)) return false
  return typeof error.name === 'string' && /^(Mongo|PoolCleared)/.test(error.name)
}
