/**
 * Expired message: one that arrives later than the consumer's retention, so that the mark of an earlier delivery may be gone.
 *
 * The age at its arrival counts, and is stored with a message that waits. Time in waiting or quarantine does not count,
 * because no purge removes the mark of a message there. (B81)
 *
 * @module
 */

import type { ClaimedWaiting } from '../../../contracts/store/inbox/inbox-store.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { duration } from '../../../shared/format-duration.ts'
import { type DateLike, epochMsOf } from '../../../shared/time-values.ts'
import { nowOf } from '../../operation/optional-store-methods.ts'
import { isPastRetention, plausible, skewMs } from '../../retention/key-age.ts'
import type { ReceivedMessage } from './message.ts'

export interface ExpiredMessage {
  /** Milliseconds from its making to its arrival. */
  readonly ageMs: number
  /** True: it goes to quarantine unless it has a mark. False: it runs, and is reported. */
  readonly isHeld: boolean
  /** Set if it is only held after a mark of this time or a later one was purged. */
  readonly markedFromMs?: number | undefined
  /** The two times in words. */
  readonly cause: string
}

export interface ExpirySettings {
  readonly retentionMs: number
  /** Undefined: only a message whose mark may have been purged is held. */
  readonly whenExpired: 'report' | 'keep' | undefined
  readonly timeOf: ((message: ReceivedMessage) => DateLike | undefined) | undefined
  readonly nowMs?: (() => number) | undefined
}

/** @param madeAtMs - The time that the message carries. @throws The error of `timeOf`. */
export function expiredOnArrival(
  message: ReceivedMessage,
  madeAtMs: number | undefined,
  settings: ExpirySettings,
): ExpiredMessage | undefined {
  const atMs = checkedTime(settings.timeOf?.(message)) ?? madeAtMs
  if (atMs === undefined) return undefined
  return expiredAt(Math.round(nowOf(settings) - atMs), settings)
}

/** A row that has failed was allowed to run before, by a redrive or by an earlier option. */
export function expiredInStore(
  { reason, override, delivery }: ClaimedWaiting,
  ageMs: number | undefined,
  settings: ExpirySettings,
): ExpiredMessage | undefined {
  if (ageMs === undefined || override) return undefined
  const expired = expiredAt(ageMs, settings, delivery.sentAtMs)
  if (expired?.isHeld !== true || (reason !== 'redriven' && reason !== 'failed')) return expired
  return reason === 'failed' && settings.whenExpired === 'keep' ? { ...expired, isHeld: false } : undefined
}

/** @param sentAtMs - Of a row that has waited, whose age at its arrival no longer gives the time of its making. */
function expiredAt(ageMs: number, settings: ExpirySettings, sentAtMs?: number): ExpiredMessage | undefined {
  const { retentionMs, whenExpired } = settings
  if (!isPastRetention(ageMs, retentionMs)) return undefined
  const cause = `it has no mark and was ${duration(ageMs)} old, while retentionMs is ${duration(retentionMs)}`
  if (whenExpired !== undefined) return { ageMs, isHeld: whenExpired === 'keep', cause }
  const madeAtMs = Math.min(nowOf(settings) - ageMs, plausible(sentAtMs) ?? Number.POSITIVE_INFINITY)
  return { ageMs, isHeld: true, markedFromMs: madeAtMs - skewMs(retentionMs), cause }
}

/** The user's function reads untrusted bodies, so it may return any value in spite of its type. */
function checkedTime(given: unknown): number | undefined {
  if (given === undefined) return undefined
  const ms = epochMsOf(given)
  if (!Number.isNaN(ms)) return ms
  throw inOwnWords(new TypeError('timeOf must return a valid Date or undefined'))
}
