/**
 * Returned failure: a failure that a client returns instead of throwing it. Pure.
 *
 * A provider's own object may have a member `error` or `status` too, so only three shapes count: an error, a client's response
 * without a 2xx, and an error in place of the data.
 *
 * @module
 */

import { isError } from '../../shared/unknown-values.ts'
import { objectAt, readMember, statusAt } from '../provider/error-members.ts'
import { isFetched } from '../provider/fetch-response.ts'
import { answerOf } from '../provider/index.ts'
import { codeOf, isNetworkCode } from '../provider/network-failure.ts'
import { statusOfResponse } from './client-response.ts'

export interface ReturnedFailure {
  /** In the shape of a thrown one. */
  readonly error: Error
  /** It is plain data without a status or a sign of the network, such as the client's own check of a field. */
  readonly isBare: boolean
}

/** Members that describe the exchange, and so are no data. */
const OF_EXCHANGE: ReadonlySet<string> = new Set(['error', 'headers', 'request', 'response', 'statusText'])

/** Undefined for a result. */
export function returnedFailureOf(result: unknown): ReturnedFailure | undefined {
  if (isError(result)) return { error: result, isBare: false }
  if (isFailing(statusOfResponse(result))) return { error: errorWith({ response: result }), isBare: false }
  const caught = readMember(result, 'ok') === false ? Object.values(result as object).find(isError) : undefined
  if (caught === undefined && !hasErrorForData(result)) return undefined
  const [error, response] = [caught ?? readMember(result, 'error'), readMember(result, 'response')]
  const status = [result, response, error].map((one) => statusAt(one, 'status', 'statusCode')).find(isFailing)
  if (isError(error) && (status === undefined || answerOf(error) !== undefined)) return { error, isBare: false }
  if (status !== undefined) {
    const headers = objectAt(result, 'headers') ?? objectAt(response, 'headers')
    return { error: errorWith({ status, headers, body: error }), isBare: false }
  }
  const wrapped = errorWith({ status: readMember(result, 'status') === 0 ? 0 : undefined, body: error, cause: error })
  return { error: wrapped, isBare: typeof readMember(result, 'status') !== 'number' && !isNetworkCode(codeOf(wrapped)) }
}

function hasErrorForData(result: unknown): boolean {
  const response = readMember(result, 'response')
  if (!readMember(result, 'error') && !(isFetched(response) && !response.ok)) return false
  if (readMember(result, 'data') === null) return readMember(result, 'id') === undefined
  return Object.entries(result as object).every(
    ([name, value]) =>
      OF_EXCHANGE.has(name) || (name.startsWith('status') && typeof value === 'number') || isEmpty(value),
  )
}

/** Some clients keep the members of `data`, and set each to null. */
function isEmpty(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return value === null || value === undefined || value === false
  const members = Object.values(value)
  return members.length > 0 && members.every((one) => one === null)
}

function isFailing(status: number | undefined): boolean {
  return status !== undefined && (status < 200 || status > 299)
}

/** Loggers print enumerable members, and a provider may quote the API key. An accessor also hides a `cause`. */
function errorWith<Members extends object>(members: Members): Error & Members {
  const error = new Error('the call returned an error')
  for (const [name, value] of Object.entries(members)) Object.defineProperty(error, name, { get: () => value })
  return error as Error & Members
}
