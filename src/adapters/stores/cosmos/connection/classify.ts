/**
 * Turns the errors of `@azure/cosmos` into ours. Their messages are left out, because the service may quote a document.
 *
 * @see https://learn.microsoft.com/rest/api/cosmos-db/http-status-codes-for-cosmosdb
 * @see https://learn.microsoft.com/azure/cosmos-db/nosql/troubleshoot-forbidden
 * @module
 */

import { inOwnWords } from '../../../../shared/error-name.ts'
import { OnceError } from '../../../../shared/errors.ts'

interface ClientError {
  readonly code?: unknown
  readonly substatus?: number
  readonly headers?: Readonly<Record<string, unknown>>
  readonly diagnostics?: {
    readonly clientSideRequestStatistics?: {
      readonly gatewayStatistics?: readonly { operationType?: string; statusCode?: number; subStatusCode?: number }[]
      readonly retryDiagnostics?: { readonly failedAttempts?: readonly { operationType?: string }[] }
    }
  }
}

export interface Status {
  /** Undefined if no response came. */
  readonly code: number | undefined
  readonly substatus?: number | undefined
}

/** With 404: the container or its database does not exist. */
const NO_CONTAINER = 1003
/** With 403: a logical partition has reached its 20 GB. It can still be read, and its documents deleted. */
export const PARTITION_FULL = 1014
/** With 403: the role of an identity of Entra ID lacks the action. */
const ROLE = { from: 5300, to: 5306 }

/**
 * `items.batch` throws a plain Error, and only its diagnostics have the status. They list the client's earlier tries too,
 * so the last status counts only if every try got a response.
 */
export function statusOf(error: unknown): Status {
  const { code, substatus, headers, diagnostics } = (error ?? {}) as ClientError
  // An error of the change feed has its substatus only in the headers.
  if (typeof code === 'number') return { code, substatus: substatus ?? Number(headers?.['x-ms-substatus'] ?? 0) }
  const { gatewayStatistics = [], retryDiagnostics } = diagnostics?.clientSideRequestStatistics ?? {}
  const isBatch = ({ operationType }: { operationType?: string }) => operationType === 'batch'
  const responses = gatewayStatistics.filter(isBatch)
  const retries = retryDiagnostics?.failedAttempts?.filter(isBatch).length ?? 0
  const last = responses.length === retries + 1 ? responses.at(-1) : undefined
  return { code: last?.statusCode, substatus: last?.subStatusCode }
}

/** Whether a write with this status was certainly not applied. */
export function isCertain({ code }: Status): boolean {
  return code !== undefined && [400, 401, 403, 404, 413, 429, 449].includes(code)
}

/** A request has passed our time limit. */
export class Overdue extends Error {}

/** The client waits and repeats after each 429, so long waits reach our time limit before it shows the status. */
export function mayBeThrottled({ code }: Status, cause: unknown): boolean {
  return code === 429 || cause instanceof Overdue
}

/** Whether the application's partition refuses a write, while its other partitions work. */
export function isPartitionFull({ code, substatus }: Status): boolean {
  return code === 403 && substatus === PARTITION_FULL
}

/** Like a 400, it fails only its own request or message. */
export function partitionIsFull(cause: unknown): Error {
  const message = `Cosmos DB refused a write with 403/${PARTITION_FULL}: its partition is full. Delete documents of that partition`
  return Object.assign(inOwnWords(new Error(message, { cause })), { code: 403 })
}

/**
 * Only 400 and 413 are about one request. After another status a consumer counts no attempt, and pauses unless ./partition.ts
 * finds that one partition is throttled. `SCHEMA_MISSING` needs a person, and so fails a start.
 */
export function errorOf({ code, substatus = 0 }: Status, cause?: unknown): Error {
  const status = substatus ? `${code}/${substatus}` : String(code)
  if (code === undefined) return new OnceError('STORE_UNAVAILABLE', 'Cosmos DB did not answer', { cause })
  if (code === 400 || code === 413) {
    return Object.assign(inOwnWords(new Error(`Cosmos DB refused a request with ${status}`, { cause })), { code })
  }
  if (code === 404 && (substatus === 0 || substatus === NO_CONTAINER)) {
    const hint = 'Check the names of the database and both containers, and call `once.migrate()`.'
    return new OnceError('SCHEMA_MISSING', 'A container does not exist in Cosmos DB', { cause, hint })
  }
  if (code === 403 && substatus >= ROLE.from && substatus <= ROLE.to) {
    const hint = 'Give its identity the role "Cosmos DB Built-in Data Contributor" on both containers.'
    return new OnceError('SCHEMA_MISSING', `Cosmos DB refused the client's role with ${status}`, { cause, hint })
  }
  const hint = HINTS.find(([pattern]) => pattern.test(status))?.[1]
  return new OnceError('STORE_UNAVAILABLE', `Cosmos DB answered with ${status}`, { cause, hint })
}

/** For the request that creates a container. The client has just read the account, so its key and network are right. */
export function errorOfCreating(name: string, cause: unknown): Error {
  const status = statusOf(cause)
  const { code, substatus = 0 } = status
  if ((code !== 401 && code !== 403) || FAIL_OVER.test(`${code}/${substatus}`)) return errorOf(status, cause)
  const hint =
    'Create it yourself, with the partition key /part. A role of Entra ID and a read-only key cannot, and the account has quotas.'
  const message = `Cosmos DB refused to create the container "${name}" with ${code}/${substatus}`
  return new OnceError('SCHEMA_MISSING', message, { cause, hint })
}

const FAIL_OVER = /^403\/(3|1008)$/
/** By status and substatus; the first match counts. 404/1002, 408, 410, 449 and 5xx pass by themselves, and need none. */
const HINTS: readonly (readonly [RegExp, string])[] = [
  [/^401/, "Check the client's key or token, and the clock of this machine."],
  [FAIL_OVER, 'The write region is changing. Retry with the same key, and leave endpoint discovery on.'],
  [
    /^403\/1014$/,
    'A partition of the container `own` is full. Resolve the messages that wait there or are in quarantine.',
  ],
  [/^403\/40\d\d$/, "Check the account's key in Key Vault."],
  [/^403/, "Check the account's firewall, the client's token, and the storage limit of the container."],
  [/^429/, 'The request units are used up. Raise the throughput, or retry later with the same key.'],
]
