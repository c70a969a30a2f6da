/**
 * Retry by the host: the rules of an inbox with `whenFailed: 'throw'`, whose host retries a message in place of the waiting table.
 *
 * @module
 */

import { inOwnWords } from '../../../shared/error-name.ts'
import { OnceError } from '../../../shared/errors.ts'
import { quoted } from '../../outage/connection-warnings.ts'
import type { Envelope } from '../message/envelope.ts'
import type { RetryLimits, WaitDecision } from './decide.ts'
import type { Disposition } from './disposition.ts'

/** A host would deliver later messages of an ordering key meanwhile, so the database keeps a message that has one. (I8) */
export function isRetriedByHost({ key, delivery }: Envelope, settings: { readonly whenFailed?: unknown }): boolean {
  return settings.whenFailed === 'throw' && delivery !== undefined && key === undefined
}

/** Such a delivery is only claimed after its host has used up `attemptsMax` deliveries, so that attempt is its last. */
export function limitsFor(envelope: Envelope, settings: RetryLimits & { readonly whenFailed?: unknown }): RetryLimits {
  if (!isRetriedByHost(envelope, settings)) return settings
  return { backoff: settings.backoff, attemptsMax: envelope.claim === undefined ? Number.POSITIVE_INFINITY : 0 }
}

export function returned({ message }: Envelope, { reason }: WaitDecision, error: unknown): Disposition {
  if (reason === 'failed' || error !== undefined) return { kind: 'returned', error }
  if (reason === 'behind') {
    const why = 'Another process works on this message'
    return { kind: 'returned', error: new OnceError('OPERATION_IN_PROGRESS', why) }
  }
  const why = `No handler takes the type ${quoted(message.type)}. Add one, or set otherTypes`
  return { kind: 'returned', error: inOwnWords(new Error(why)) }
}
