/**
 * The next steps for a webhook's event that is parked because another event or route may have its id.
 *
 * @module
 */

import { type HeldReason, isHeldReason } from '../domain/stored/parked-webhook-reasons.ts'
import { type Advice, act } from './operation-advice.ts'

const HELD_TASKS: Readonly<Record<HeldReason, string>> = {
  'shared-id':
    'A webhook event with the reason shared-id has not run, because a route with other secrets has stored its id. If you have replaced the secret, it is a repeat: cancel it. If two routes get this event, redrive it while a worker has kinds: [route.parked] of its route, and give one of the routes a scope. That route then forgets its earlier events, so choose a time when the provider has no retries pending for it',
  'other-secret':
    "A webhook event with the reason other-secret was not taken by a worker that has its secret. The next redrive lets a worker with other secrets apply it, as is right after you have replaced the secret. So first start the worker of the event's route, and stop those of other routes. If its route has already applied it, cancel it",
  'other-type':
    "A webhook event with the reason other-type has not run, because an event of another type had its id. If it is a separate event, redrive it, and add the type to the provider's option id when no retries are pending. If it is a repeat, cancel it",
}

export function isHeldEvent({ state, reason }: { readonly state: string; readonly reason: string | null }): boolean {
  return state === 'parked' && isHeldReason(reason)
}

/** For the notice of a dry run. */
export function heldLines(reason: unknown): string[] {
  return isHeldReason(reason) ? [`${HELD_TASKS[reason]}.`] : []
}

/** One for each of these reasons that holds an event. Without `id`, the commands for all of them are added. */
export function heldSteps(reasons: readonly unknown[], id?: string): Advice[] {
  return [...new Set(reasons.filter(isHeldReason))].map((reason) => {
    const targets = id === undefined ? ['ID', `--cause ${reason} --dry-run`] : [id]
    return [HELD_TASKS[reason], ...targets.flatMap((target) => [act(`redrive ${target}`), act(`cancel ${target}`)])]
  })
}
