/**
 * Error to problem: chooses the problem (./problem.ts) for a request that the guard cannot serve.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import { FIELDS_MAX } from '../../fingerprint/form.ts'
import { hasReason, withReason } from '../../shared/error-subtype.ts'
import { isOnceError, OnceError } from '../../shared/errors.ts'
import type { Policy } from '../policy.ts'
import { InvalidBody, SetupError } from '../reports/setup-error.ts'
import type { RoutedRequest } from '../reports/warnings.ts'
import type { KeyError } from '../request/key.ts'
import { fullDiskError } from './detect-database-failures.ts'
import { type ProblemResponse, plainProblem, problemOf } from './problem.ts'
import { retentionHeader } from './retention-header.ts'

/** Returns the problem for an error of this package and reports the cause of a 5xx. Throws an error of the application again. */
export function problemOrRethrow<Tx, Req>(
  { store }: Engine<Tx>,
  { warnings, problems, mismatchStatus, showDifferences, run, transaction }: Policy<Req>,
  routed: RoutedRequest<Req>,
  thrown: unknown,
  hasKey = false,
): ProblemResponse {
  if (thrown instanceof InvalidBody) {
    const detail =
      'The JSON has a number that cannot be read exactly, an invalid value or text, or more than 128 levels.'
    return plainProblem(problems, 400, 'Bad Request', detail)
  }
  if (thrown instanceof SetupError) {
    warnings.failed(thrown, routed)
    return plainProblem(problems, 500, 'Internal Server Error', 'The request was not processed.')
  }
  const error = store.operations.failureOf(thrown) === 'retry' ? conflicted(thrown) : (fullDiskError(thrown) ?? thrown)
  if (!isOnceError(error)) {
    // A hook may throw to refuse its caller.
    if (!isClientError(error)) warnings.met(error, routed)
    throw error
  }
  if (hasReason(error, 'timedOut')) {
    warnings.timedOut(error, (run ?? transaction).timeoutMs, routed)
    return problemOf(error, problems, { title: 'The request timed out' })
  }
  if ((error.status ?? 500) >= 500) warnings.failed(error, routed)
  if (hasKey && (error.code === 'OPERATION_IN_PROGRESS' || error.code === 'COMMIT_UNRESOLVED')) {
    return problemOf(error, problems, { headers: retentionHeader(transaction.retentionMs) })
  }
  if (error.code !== 'IDEMPOTENCY_KEY_REUSED') return problemOf(error, problems)
  return problemOf(error, problems, {
    status: mismatchStatus,
    members: showDifferences ? { differences: error.differences ?? null } : {},
  })
}

/** The rest of the body is not read, so the connection cannot be used again. */
export function tooLargeProblem({ problems, bodyBytesMax, keyField }: Policy<never>): ProblemResponse {
  const limit = `${bodyBytesMax} bytes${keyField === undefined ? '' : ` or ${FIELDS_MAX} fields`}`
  const response = plainProblem(problems, 413, 'Content Too Large', `The body has more than ${limit}.`)
  return { ...response, headers: [...response.headers, ['connection', 'close']] }
}

export function invalidKeyProblem({ problems }: Policy<never>, reason: KeyError): ProblemResponse {
  const error = new OnceError('IDEMPOTENCY_KEY_INVALID', 'The key of the request is invalid')
  return problemOf(error, problems, { members: { reason: reason.replaceAll('_', '-') } })
}

function conflicted(cause: unknown): OnceError {
  const message = 'The transaction was rolled back by a deadlock or a serialization failure'
  return withReason(
    'conflict',
    new OnceError('STORE_UNAVAILABLE', message, { cause, hint: 'Retry with the same key.' }),
  )
}

export function isClientError(error: unknown): boolean {
  const { status, statusCode } = Object(error) as Record<string, unknown>
  return Number(status ?? statusCode ?? 500) < 500
}
