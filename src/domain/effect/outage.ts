/**
 * Outage: whether a call failed because its provider is throttling or down. Only time mends that, unlike a wrong API key or a
 * fault in `call`. Pure.
 *
 * @module
 */

import { isError } from '../../shared/unknown-values.ts'
import type { Classified } from '../provider/index.ts'
import { isFailedFetch, isNetworkCode } from '../provider/network-failure.ts'
import type { FailingReceivers } from './receivers.ts'

export interface CallFailure {
  readonly failure: Classified
  readonly error: unknown
  /** As in ./sent-requests.ts. */
  readonly isUnanswered?: boolean | undefined
  /** Set if a tenant's own server has failed. */
  readonly receivers?: FailingReceivers | undefined
}

const DENIED: ReadonlySet<number | undefined> = /* @__PURE__ */ new Set([401, 403, 407])
const REQUEST_TIMEOUT = 408

/** TOO_BUSY is our own time limit. */
const TIMEOUT_CODE = /^TOO_BUSY$|^ECONNABORTED$|TIMED?OUT$/

/** Whether the provider does not accept our credentials. In SMTP that is a 5xx which is not about the mail. */
export function isDenied({ kind, status, codes }: Classified): boolean {
  return DENIED.has(status) || (kind === 'transient' && /^(SMTP_5|EAUTH$)/.test(codes[0] ?? ''))
}

export function isProviderOutage(call: CallFailure): boolean {
  if (call.receivers !== undefined) return true
  const { lastKind, kind, status, codes, retryAfterMs } = call.failure
  // SMTP has the same replies for a wrong login as for a quota, which takes a day to mend.
  if ((lastKind ?? kind) === 'transient') return !DENIED.has(status)
  if (kind === 'inProgress') return retryAfterMs !== undefined
  if (kind !== 'ambiguous') return false
  if (status !== undefined) return status >= 500 || status === REQUEST_TIMEOUT
  return hasTimedOut(call) || codes.some(isNetworkCode) || isFailedFetch(call.error)
}

export function hasTimedOut({ failure, error }: CallFailure): boolean {
  if (failure.status !== undefined) return false
  const isAborted = isError(error) && (error.name === 'TimeoutError' || error.name === 'AbortError')
  return isAborted || failure.codes.some((code) => TIMEOUT_CODE.test(code))
}
