/**
 * Turns the errors of `@azure/cosmos` into ours. Their messages are left out, because the service may quote a document.
 *
 * @module
 */

import { inOwnWords } from '../../../../shared/error-name.ts'
import { OnceError } from '../../../../shared/errors.ts'

interface ClientError {
  readonly code?: unknown
  readonly substatus?: number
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

/** With 404: the replica has not reached the session, so the document may exist. */
export const SESSION_BEHIND = 1002
/** With 404: the container or its database does not exist. */
export const NO_CONTAINER = 1003

/**
 * `items.batch` throws a plain Error, and only its diagnostics have the status. They list the client's earlier tries too,
 * so the last status counts only if every try got a response.
 */
export function statusOf(error: unknown): Status {
  const { code, substatus, diagnostics } = (error ?? {}) as ClientError
  if (typeof code === 'number') return { code, substatus }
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

export function errorOf({ code, substatus }: Status, cause?: unknown): Error {
  const status = substatus ? `${code}/${substatus}` : code
  if (code === undefined) return new OnceError('STORE_UNAVAILABLE', 'Cosmos DB did not answer', { cause })
  if (code === 400 || code === 413) {
    return Object.assign(inOwnWords(new Error(`Cosmos DB refused a request with ${status}`, { cause })), { code })
  }
  if (code === 404 && substatus !== SESSION_BEHIND) {
    const hint = 'Check the names of the database and both containers, and call `once.migrate()`.'
    return new OnceError('SCHEMA_MISSING', 'A container does not exist in Cosmos DB', { cause, hint })
  }
  return new OnceError('STORE_UNAVAILABLE', `Cosmos DB answered with ${status}`, { cause, hint: HINTS[code] })
}

const ACCESS = "Check the client's key or role, the account's firewall, and the size of the partition."
const HINTS: Readonly<Record<number, string>> = {
  401: ACCESS,
  403: ACCESS,
  429: 'The request units are used up. Raise the throughput, or retry later with the same key.',
}
