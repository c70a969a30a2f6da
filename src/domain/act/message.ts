/**
 * Message: one of many values that a job gets under one name. It is the signal with the first free number of that name.
 *
 * A step is stored only once, so of two senders only one gets a number, and the other one moves on. A sender passes all earlier
 * messages, and so finds one that has its id.
 *
 * @module
 */

import type { Changing, Decision } from '../../contracts/store/job/job-changes.ts'
import type { StepView, View } from '../../contracts/store/job/job-view.ts'
import type { StoredEnd } from '../../contracts/store/job/signal.ts'
import { messageName, signalName } from '../stored/wait-names.ts'
import { hasWait, liveJob, stepOf } from './job-facts.ts'
import { decideSignal, performSignal, type Signal, type Signalled } from './signal.ts'

/** The earlier messages that one read returns. Each may have 64 KiB. */
const READ_MAX = 100

/** `earlier`: the messages from this number on, without a gap. Nothing was stored. */
export type Offered = Exclude<Signalled, StoredEnd> | { readonly earlier: readonly StepView[] }

/** Stores the message if this number is free. The caller has passed all lower ones. */
export function offerMessage<Tx>(jobs: Changing<Tx>, message: Signal, number: number, tx?: Tx): Promise<Offered> {
  const signal = { ...message, name: messageName(message.name, number) }
  const ends = Array.from({ length: READ_MAX }, (_, at) => signalName(messageName(message.name, number + at)))
  const first = messageName(message.name, 1)
  const decide = (view: View): Decision<Offered> => {
    const job = liveJob(view)
    const { answer, ...changes } = decideSignal(view, signal)
    if (answer === 'early' && hasWait(job, message.name) && !hasWait(job, first)) return { answer: 'mixed' }
    if (typeof answer === 'string' || !('result' in answer)) return { answer, ...changes }
    const steps = ends.map((name) => stepOf(job, name))
    const gap = steps.indexOf(undefined)
    return { answer: { earlier: (gap === -1 ? steps : steps.slice(0, gap)) as StepView[] } }
  }
  return performSignal(jobs, signal, [...ends, message.name, first], decide, tx)
}
