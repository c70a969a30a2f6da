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
import { nowOf } from '../../operation/optional-store-methods.ts'
import { isPastRetention } from '../../retention/key-age.ts'
import type { ReceivedMessage } from './message.ts'

export interface ExpiredMessage {
  /** Milliseconds from its making to its arrival. */
  readonly ageMs: number
  /** True: it goes to quarantine unless it has a mark. False: it runs, and is reported. */
  readonly isHeld: boolean
  /** The two times in words. */
  readonly cause: string
}

export interface ExpirySettings {
  readonly retentionMs: number
  readonly keeps: boolean
  readonly timeOf: ((message: ReceivedMessage) => Date | undefined) | undefined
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
  return expiredAt(Math.round(nowOf(settings) - atMs), settings.keeps, settings)
}

/** A row that has failed was allowed to run before, by a redrive or by an earlier option. */
export function expiredInStore(
  { reason, override }: ClaimedWaiting,
  ageMs: number | undefined,
  settings: ExpirySettings,
): ExpiredMessage | undefined {
  const { keeps } = settings
  if (ageMs === undefined || override || (keeps && reason === 'redriven')) return undefined
  return expiredAt(ageMs, keeps && reason !== 'failed', settings)
}

function expiredAt(ageMs: number, isHeld: boolean, { retentionMs }: ExpirySettings): ExpiredMessage | undefined {
  if (!isPastRetention(ageMs, retentionMs)) return undefined
  const cause = `it has no mark and was ${duration(ageMs)} old, while retentionMs is ${duration(retentionMs)}`
  return { ageMs, isHeld, cause }
}

/** The user's function reads untrusted bodies, so it may return any value in spite of its type. */
function checkedTime(given: unknown): number | undefined {
  if (given === undefined) return undefined
  if (given instanceof Date && !Number.isNaN(given.getTime())) return given.getTime()
  throw inOwnWords(new TypeError('timeOf must return a valid Date or undefined'))
}
