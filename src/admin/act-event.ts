/**
 * Act event: the one event of a repair. It names neither the actor nor the reason, which are free text.
 *
 * @module
 */

import { scopeParts } from '../domain/operation/identity.ts'
import { during } from '../shared/events/activity-span.ts'
import { reasonOf } from '../shared/events/error-code.ts'
import type { EventFacts } from '../shared/events/event.ts'
import type { EventStream } from '../shared/events/stream.ts'
import { idOf, type OperationReference } from './reference.ts'

/** The answers after which something has changed. */
const DONE: readonly string[] = [
  'resolved',
  'unaccounted',
  'redriven',
  'queued',
  'cancelled',
  'cancelling',
  'accounted',
  'discarded',
  'dismissed',
  'undone',
  'delivered',
  'early',
  'paused',
  'unknownName',
  'resumed',
  'restored',
]

/** @param given - The arguments of the act: its reference comes first, and its options last. */
export async function asAct<Result>(
  events: EventStream,
  name: string,
  given: readonly unknown[],
  act: () => Promise<Result>,
): Promise<Result> {
  const isDryRun = (given.at(-1) as { readonly dryRun?: unknown } | undefined)?.dryRun === true
  const activity = events.isHeard && !isDryRun ? events.begin('act', name, factsOf(events, given[0])) : undefined
  if (activity === undefined) return await act()
  try {
    const result = await during(activity, act)
    const answers = [result].flat().map(answerOf)
    const done = answers.filter((answer) => answer === undefined || DONE.includes(answer))
    if (done.length === 0) activity.end('refused', { reason: answers[0] })
    else activity.end('done', { reason: done[0], count: done.length })
    return result
  } catch (error) {
    activity.end('failed', { reason: reasonOf(error) })
    throw error
  }
}

/** Undefined for a report, such as that of `erase`. */
function answerOf(result: unknown): string | undefined {
  return typeof result === 'string' ? result : (result as { readonly answer?: string }).answer
}

function factsOf({ identifies }: EventStream, given: unknown): EventFacts {
  const reference = given as OperationReference
  try {
    const id = idOf(reference)
    if (!identifies || 'id' in reference) return { id }
    return { id, identity: { key: reference.key, scope: scopeParts(reference.scope) } }
  } catch {
    // The act is not about one operation, or it refuses this reference itself.
    return {}
  }
}
