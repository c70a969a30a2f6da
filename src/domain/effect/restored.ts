/**
 * Restored: how an owner learns that its operation may have run in a lost window, and when that doubt ends.
 *
 * Only a sleep ends it. After any other step, the lost run may have had another answer or signal, and have gone further.
 *
 * @module
 */

import type { StepRecord } from '../../contracts/store/job/job-store.ts'
import { type LostWindow, RESTORED_STEP } from '../../contracts/store/job/lost-window.ts'
import type { HeldLease } from '../lease/lease.ts'
import { type EffectPort, untilAnswered } from './step-writes.ts'

/** Gives the lease its window, and returns the steps of the handler. */
export function takeLostWindow(held: HeldLease, rows: readonly StepRecord[]): readonly StepRecord[] {
  const memo = rows.find(({ name }) => name === RESTORED_STEP)
  if (memo?.result) held.beginDoubt(JSON.parse(memo.result) as LostWindow)
  else held.endDoubt()
  return memo === undefined ? rows : rows.filter((row) => row !== memo)
}

export function hadOtherId(steps: readonly StepRecord[]): boolean {
  const window = steps.find(({ name }) => name === RESTORED_STEP)?.result
  return (JSON.parse(window ?? '{}') as Partial<LostWindow>).hadOtherId === true
}

/** For a person, who would look such a key up, find nothing, and allow a second call. */
export function withoutOtherKeys(steps: readonly StepRecord[]): readonly StepRecord[] {
  if (!hadOtherId(steps)) return steps
  return steps.map((step) => ({ ...step, effect: step.effect && { ...step.effect, providerKey: '' } }))
}

/** Ends the doubt if the lost run cannot have woken from this sleep. */
export async function endDoubtAfter(port: EffectPort, { name, result }: StepRecord): Promise<void> {
  const slept = { name, untilAgeMs: Number(result) }
  const answer = await untilAnswered(port, async () => await port.store.endDoubt?.(port.held.lease, slept))
  if (answer === 'ended') port.held.endDoubt()
}
