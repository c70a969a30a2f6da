/**
 * Retry policy: how often and how long one owner tries an effect before it gives the operation back.
 *
 * @module
 */

import type { PaidAttempts } from '../../shared/call-reasons.ts'
import { hasReason } from '../../shared/error-subtype.ts'
import { backoffMs, pause } from '../../shared/waiting.ts'
import type { FailedCall } from './call-end.ts'
import { hasTimedOut, isProviderOutage } from './outage.ts'
import type { EffectSettings } from './settings.ts'
import type { EffectPort } from './step-writes.ts'
import { Suspended } from './suspended.ts'

/** Attempts that one owner makes. */
const ATTEMPTS_MAX = 5
const RETRY = { minMs: 100, maxMs: 5_000 }
/** The longest pause in a worker's slot while the provider is unavailable. */
const SLOT_PAUSE_MAX_MS = 250
/** An unknown effect is reconciled again after half its age, within these bounds. Milliseconds. */
const ASK_AGAIN = { minMs: 1_000, maxMs: 300_000 }

export class RetryPolicy {
  readonly #port: EffectPort
  /** ../job/owner/paid-attempts.ts has the bound. */
  readonly #boundsPaid: boolean
  /** How long the handler may still wait between attempts. */
  #leftMs: number
  #paid: PaidAttempts | undefined
  #attempts = 0
  #failures = 0

  constructor(
    port: EffectPort,
    settings: Pick<EffectSettings<never, never>, 'delivery' | 'attemptsMax' | 'patienceMs'>,
  ) {
    this.#port = port
    this.#boundsPaid = settings.delivery === 'at-least-once' && settings.attemptsMax === undefined
    this.#leftMs = settings.patienceMs
  }

  /** An attempt starts. */
  count(): void {
    this.#attempts += 1
  }

  /** Pauses before the next attempt. @throws {Suspended} if that attempt is left to a later owner. */
  async rest(name: string, call: FailedCall): Promise<void> {
    const { held } = this.#port
    const { pausesMax, signal, gate } = held
    const turnMs = gate?.everyMs ?? 0
    this.#failures += 1
    // A call that its owner has aborted says nothing about the provider.
    const isOutage = !signal.aborted && isProviderOutage(call)
    const sparesSlot = isOutage && pausesMax !== undefined
    const backoff = sparesSlot ? { ...RETRY, maxMs: SLOT_PAUSE_MAX_MS } : RETRY
    const waitMs = Math.max(call.failure.retryAfterMs ?? 0, backoffMs(this.#failures, backoff))
    const freesSlot = sparesSlot && (waitMs > SLOT_PAUSE_MAX_MS || this.#failures > pausesMax || hasTimedOut(call))
    const isPaid = this.#boundsPaid && call.isPaid && (!signal.aborted || hasReason(signal.reason, 'timedOut'))
    if (isPaid) this.#paid = { name, count: (this.#paid?.count ?? 0) + 1, end: paidEndOf(call) }
    // A caller may not come back, so it retries at once while it knows that no earlier owner has used up the bound.
    const leavesPaid = isPaid && (held.isOfWorker || held.lease.fence > 1n || signal.aborted)
    // A rate counts claims, so the next claim makes the repeat. An owner that cannot leave it to one takes the turn itself.
    const isLeft = freesSlot || leavesPaid || (turnMs > 0 && held.isOfWorker)
    if (!isLeft && this.#attempts < ATTEMPTS_MAX && this.lasts(Math.max(waitMs, turnMs))) {
      await gate?.takeTurn()
      return await this.wait(Math.max(waitMs, turnMs))
    }
    if (this.#paid !== undefined) held.notes.mayBeBilled(this.#paid)
    const facts = { cause: call.error, isOutage, atReceiver: call.receivers === 'one' }
    throw new Suspended(name, 'processing', waitMs, failureReason(call), facts)
  }

  /** Whether the handler may wait so long. */
  lasts(waitMs: number): boolean {
    return waitMs <= this.#leftMs
  }

  async wait(ms: number): Promise<void> {
    const { held } = this.#port
    this.#leftMs -= ms
    await pause(ms, held.signal)
    held.check()
    held.signal.throwIfAborted()
  }
}

/** The pause before an effect that has been unknown for `ageMs` is reconciled again. */
export function askAgainInMs(ageMs: number): number {
  return Math.min(ASK_AGAIN.maxMs, Math.max(ASK_AGAIN.minMs, ageMs / 2))
}

/** Why an attempt has failed, for people. */
function failureReason({ failure }: FailedCall): string {
  const status = failure.status === undefined ? '' : ` ${failure.status}`
  return `${failure.kind}${status}${failure.codes.length === 0 ? '' : ` ${failure.codes.slice(0, 3).join(' ')}`}`
}

function paidEndOf(call: FailedCall): PaidAttempts['end'] {
  if (hasTimedOut(call)) return 'timed out'
  return call.isUnanswered === true ? 'got no response' : 'failed after a 2xx'
}
