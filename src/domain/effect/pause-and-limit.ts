/**
 * Pause and limit: what an effect asks the control of its kind before a call, and reports to it after one.
 *
 * @module
 */

import type { CallFailure } from './outage.ts'
import { type EffectPort, untilAnswered } from './step-writes.ts'

/** The error that ends the attempt, if the kind is paused or a stop is near. @param claimedMs - As in `KindControls`. */
export async function pauseOf(port: EffectPort, claimedMs?: number): Promise<Error | undefined> {
  const { gate } = port.held
  if (gate !== undefined && (await untilAnswered(port, () => gate.isPaused(claimedMs)))) return gate.paused()
  return port.held.stopsSoon
}

/** With `inProgress`, the provider's `Retry-After` is about one key only. */
export async function shareRetryAfter(
  { held }: EffectPort,
  effect: string,
  { failure, receivers }: CallFailure,
): Promise<void> {
  const { kind, status, retryAfterMs = 0 } = failure
  if (retryAfterMs === 0 || kind === 'inProgress') return
  const call = status === undefined ? effect : `${effect}: HTTP ${status}`
  await held.gate?.holdBack(retryAfterMs, call, receivers !== undefined)
}
