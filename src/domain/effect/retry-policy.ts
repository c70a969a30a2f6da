/**
 * Retry policy: how often and how long one owner tries an effect before it gives the operation back.
 *
 * @module
 */

import { backoffMs, pause } from '../../shared/waiting.ts'
import type { FailedCall } from './call-end.ts'
import { hasTimedOut, isProviderOutage } from './outage.ts'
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
  #leftMs: number
  #attempts = 0
  #failures = 0

  /** @param leftMs - How long the handler may wait between attempts, in all. */
  constructor(port: EffectPort, leftMs: number) {
    this.#port = port
    this.#leftMs = leftMs
  }

  /** An attempt starts. */
  count(): void {
    this.#attempts += 1
  }

  /** Pauses before the next attempt. @throws {Suspended} if that attempt is left to a later owner. */
  async rest(name: string, call: FailedCall): Promise<void> {
    const { pausesMax, signal } = this.#port.held
    this.#failures += 1
    // A call that its owner has aborted says nothing about the provider.
    const isOutage = !signal.aborted && isProviderOutage(call)
    const sparesSlot = isOutage && pausesMax !== undefined
    const backoff = sparesSlot ? { ...RETRY, maxMs: SLOT_PAUSE_MAX_MS } : RETRY
    const waitMs = Math.max(call.failure.retryAfterMs ?? 0, backoffMs(this.#failures, backoff))
    const freesSlot = sparesSlot && (waitMs > SLOT_PAUSE_MAX_MS || this.#failures > pausesMax || hasTimedOut(call))
    if (!freesSlot && this.#attempts < ATTEMPTS_MAX && this.lasts(waitMs)) return await this.wait(waitMs)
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
