/**
 * Uncompensated steps: which steps a store lists when their operation becomes rejected (../../../contracts/store/effect/uncompensated-steps.ts).
 *
 * @module
 */

import type { LeftCause, UnaccountedEffect } from '../../../contracts/store/effect/unaccounted-calls.ts'
import type { NewStep } from '../../../contracts/store/job/job-store.ts'
import { REJECTION_POSITION } from '../../../contracts/store/job/step-formats.ts'
import type { StepRow } from '../../stored/step-rows.ts'
import { isEndOfWait } from '../../stored/wait-names.ts'

export type LeftEntry = Pick<UnaccountedEffect, 'effect' | 'providerKey' | 'applied' | 'cause'>

/**
 * The entries of an operation that ends. On PostgreSQL the triggers `operation_ended` and `operation_left_signals` do the same.
 *
 * @param unjudged - Set if the ending has no owner: the cause of every call that has no verdict.
 *   `signal` for a success, which leaves nothing but signals and open payments.
 */
export function leftEntries(id: string, steps: readonly StepRow[], unjudged?: LeftCause): LeftEntry[] {
  return steps.flatMap((step) => {
    const { name, state, effect, verdict } = step
    if (unjudged === 'signal' && verdict !== 'signal' && verdict !== 'open') return []
    const cause = verdict ?? (state === 'done' && mustNotStay(step) ? unjudged : undefined)
    if (cause === undefined || cause === 'settled') return []
    return { effect: name, providerKey: effect?.providerKey ?? `${id}/${name}`, applied: state === 'done', cause }
  })
}

/** Whether it is a call of the handler that a rejection has to answer for. */
export function mustNotStay({ position, effect }: Pick<NewStep, 'position' | 'effect'>): boolean {
  return position < REJECTION_POSITION && effect !== undefined && effect.delivery !== 'at-least-once' && !effect.mayStay
}

/** A signal, or a call that may have returned an open payment. */
export function mayStayAfterSuccess(step: { readonly type: string; readonly position: number }): boolean {
  return step.type === 'effect' || isEndOfWait(step)
}
