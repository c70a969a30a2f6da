/**
 * Pause and limit: what an effect asks the control of its kind before a call, and reports to it after one.
 *
 * @module
 */

import type { Classified } from './provider/index.ts'
import { type EffectPort, untilAnswered } from './step-writes.ts'

/** The error that ends the attempt, if the kind is paused. @param claimedMs - As in `KindControls`. */
export async function pauseOf(port: EffectPort, claimedMs?: number): Promise<Error | undefined> {
  const { gate } = port.held
  return gate !== undefined && (await untilAnswered(port, () => gate.isPaused(claimedMs))) ? gate.paused() : undefined
}

/** With `inProgress`, the provider's `Retry-After` is about one key only. */
export async function shareRetryAfter({ held }: EffectPort, effect: string, answer: Classified): Promise<void> {
  const { kind, status, retryAfterMs = 0 } = answer
  if (retryAfterMs > 0 && kind !== 'inProgress')
    await held.gate?.holdBack(retryAfterMs, status === undefined ? effect : `${effect}: HTTP ${status}`)
}
