/**
 * What an error of the Service Bus client means.
 *
 * @module
 */

import type { PublishResult } from '../../../contracts/broker/contract.ts'
import { isError } from '../../../shared/unknown-values.ts'
import { reasonOf } from '../kit/error-text.ts'

/** The code of a `ServiceBusError`. For `GeneralError` the client puts the service's own code before the message. */
export function codeOf(error: unknown): string | undefined {
  // After its retries the client throws the errors of all attempts.
  if (error instanceof AggregateError) return codeOf(error.errors.at(-1))
  if (!isError(error) || !('code' in error) || typeof error.code !== 'string') return undefined
  return error.code === 'GeneralError' ? /^(\w+): /.exec(error.message)?.[1] : error.code
}

/** False if the request has failed because the lock is gone. */
export async function hadLock(request: Promise<unknown>): Promise<boolean> {
  try {
    await request
    return true
  } catch (error) {
    const code = codeOf(error)
    if (code === 'MessageLockLost' || code === 'SessionLockLost') return false
    throw error
  }
}

/**
 * False also if the service has throttled the settlement. The client cannot repeat that, because the refusal has ended the
 * delivery. The message comes again after its lock, and a new link would cost every other held message a delivery too.
 */
export function isSettled(request: Promise<unknown>, onThrottled?: () => void): Promise<boolean> {
  return hadLock(request).catch((error: unknown) => {
    if (!isThrottled(error)) throw error
    onThrottled?.()
    return false
  })
}

export function isThrottled(error: unknown): boolean {
  return codeOf(error) === 'ServiceBusy'
}

/** The service has refused these messages, and may take them one by one. */
export function isAboutMessages(error: unknown): boolean {
  return /^(MessageSizeExceeded|InvalidOperationError|Argument\w*Error)$/.test(codeOf(error) ?? '')
}

/** @param isOnlyEntity - No message can be sent while this entity fails, so the relay waits and counts no attempts. */
export function resultOf(error: unknown, isOnlyEntity: boolean): PublishResult {
  const code = codeOf(error)
  const reason = failureTextOf(error)
  if (code === 'MessageSizeExceeded') return { kind: 'invalid', reason }
  if (code === 'QuotaExceeded' || isAboutMessages(error)) return { kind: 'refused', reason }
  if (isOnlyEntity) return { kind: 'disconnected', reason }
  if (code === 'MessagingEntityNotFound') return { kind: 'returned', reason }
  const isBarred = code === 'UnauthorizedAccess' || code === 'MessagingEntityDisabled'
  return { kind: isBarred ? 'refused' : 'disconnected', reason }
}

/** Without the tracking id, which would make each repeat of an error a new state. */
export function failureTextOf(error: unknown): string {
  if (isError(error) && error.name === 'AbortError') return 'the connection to Service Bus was lost'
  const code = codeOf(error)
  const words = reasonOf(error).replace(/\s*(Reference|TrackingId):.*/, '')
  return code === undefined || words.startsWith(code) ? words : `${code}: ${words}`
}

/** The kit shows an error's message as the reason. */
export function rethrow(error: unknown): never {
  throw new Error(failureTextOf(error), { cause: error })
}

const ADVICE: readonly (readonly [RegExp, string])[] = [
  [/no subscription$/, 'Create a subscription of the topic.'],
  [/^MessagingEntityNotFound/, 'Create the queue, topic or subscription; the adapter creates none.'],
  [
    /^UnauthorizedAccess/,
    'A relay needs the right Send, and a consumer the right Listen. With Entra ID, these are the roles Azure Service Bus Data Sender and Data Receiver.',
  ],
  [
    /^ServiceBusy/,
    'The namespace is throttled. The Standard tier allows 1,000 operations a second; Premium has no such limit.',
  ],
  [/^QuotaExceeded/, 'The entity may be full. Its dead letters count too.'],
  [/^InvalidOperationError.*session/i, 'Set the option sessions if, and only if, the entity requires sessions.'],
  [/^no (connection|confirm) within/, "The client's retries hide the cause. Give it retryOptions: { maxRetries: 0 }."],
]

export function advise(reason: string, retries: boolean): string | undefined {
  if (!retries && reason.startsWith('no ')) return undefined
  return ADVICE.find(([pattern]) => pattern.test(reason))?.[1]
}
