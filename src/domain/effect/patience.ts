/**
 * Patience: how often and how long one owner tries an effect before it gives the operation back.
 *
 * @module
 */

import { backoffMs, pause } from '../../shared/waiting.ts'
import type { CallEnd } from './call.ts'
import type { EffectPort } from './record.ts'

/** Attempts that one owner makes. */
const ATTEMPTS_MAX = 5
const RETRY = { minMs: 100, maxMs: 5_000 }
/** An unknown effect is reconciled again after half its age, within these bounds. Milliseconds. */
const ASK_AGAIN = { minMs: 1_000, maxMs: 300_000 }

export class Patience {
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

  /** How long to wait after an attempt that has failed, milliseconds. */
  after({ failure }: Extract<CallEnd, { readonly kind: 'failed' }>): number {
    this.#failures += 1
    return Math.max(failure.retryAfterMs ?? 0, backoffMs(this.#failures, RETRY))
  }

  /** Whether this owner may wait so long and attempt it once more. */
  allows(waitMs: number): boolean {
    return this.#attempts < ATTEMPTS_MAX && this.lasts(waitMs)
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
export function failureReason({ failure }: Extract<CallEnd, { readonly kind: 'failed' }>): string {
  const status = failure.status === undefined ? '' : ` ${failure.status}`
  return `${failure.kind}${status}${failure.codes.length === 0 ? '' : ` ${failure.codes.slice(0, 3).join(' ')}`}`
}
