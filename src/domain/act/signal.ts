/**
 * Signal: a job takes a signal, or the sender learns what came before it. src/contracts/store/job/signal.ts has the stored form.
 *
 * @module
 */

import type { VersionedAct } from '../../contracts/store/admin-act.ts'
import { type Changing, type Decision, type Write } from '../../contracts/store/job/job-changes.ts'
import type { JobView, View } from '../../contracts/store/job/job-view.ts'
import { SIGNALS_MAX, type StoredEnd } from '../../contracts/store/job/signal.ts'
import { REJECTION_POSITION, REJECTION_STEP } from '../../contracts/store/job/step-formats.ts'
import { FINAL_MARK } from '../stored/marks.ts'
import { messageName, signalName } from '../stored/wait-names.ts'
import {
  hasOutcome,
  hasWait,
  isOfDefinedKind,
  isSurelyCancelled,
  isSurelyRejecting,
  liveJob,
  stepOf,
} from './job-facts.ts'
import { audited, perform } from './perform.ts'

export interface Signal extends StoredEnd {
  readonly id: string
  readonly kind: string
  readonly name: string
  /** A job of another kind is answered with that kind, and not with `notFound`. */
  readonly sharesKeys?: boolean | undefined
  /** Only answers. */
  readonly dryRun?: boolean | undefined
  /** After a time-out the answer is `ended` or `succeeded` as soon as the job's end is decided, and only before that the time-out. */
  readonly isPayment?: boolean | undefined
  /** Set if an operator sends it, which is audited. */
  readonly act?: VersionedAct | undefined
  /** As in `NewJob`. */
  readonly savepointToken?: unknown
}

/**
 * Only `delivered` and `early` have stored the signal. `run`: send it to this newer run of the key. `kind`: send it as a signal of
 * this kind. `listed` takes the place of `ended` for a payment, if the job's end has listed one of its calls, whether or not a person
 * has accounted for it since. `mixed`: the job takes messages under the name of this signal, or the reverse.
 */
export type Signalled =
  | 'delivered'
  | 'early'
  | 'ended'
  | 'listed'
  | 'succeeded'
  | 'notFound'
  | 'full'
  | 'mixed'
  | 'busy'
  | StoredEnd
  | { readonly run: string }
  | { readonly kind: string }

export function signalJob<Tx>(jobs: Changing<Tx>, signal: Signal, tx?: Tx): Promise<Signalled> {
  const firstMessage = messageName(signal.name, 1)
  const decide = (view: View): Decision<Signalled> => {
    const decision = decideSignal(view, signal)
    return decision.answer === 'early' && hasWait(liveJob(view), firstMessage) ? { answer: 'mixed' } : decision
  }
  return performSignal(jobs, signal, [firstMessage], decide, tx)
}

/** @param more - The steps that `decide` reads besides those of `decideSignal`. */
export function performSignal<Answer, Tx>(
  jobs: Changing<Tx>,
  { id, name, act, dryRun, isPayment, savepointToken }: Signal,
  more: readonly string[],
  decide: (view: View) => Decision<Answer>,
  tx?: Tx,
): Promise<Answer | 'busy'> {
  const steps = [name, signalName(name), REJECTION_STEP, FINAL_MARK, ...more]
  const asked = { steps, withNewestRun: true, withListed: isPayment, ignoresOwner: true }
  const query = { doing: 'sending a signal', id, ...asked, signalsMax: SIGNALS_MAX, savepointToken }
  return perform(jobs, query, decide, { ifVersion: act?.ifVersion, dryRun, tx })
}

export function decideSignal(view: View, signal: Signal): Decision<Signalled> {
  const { id, kind, name, result, resultVersion, act } = signal
  const found = liveJob(view)
  if (signal.sharesKeys === true && isOfDefinedKind(found) && found.kind !== kind)
    return { answer: { kind: found.kind } }
  const job = found?.kind === kind ? found : undefined
  const answer = answerOf(job, signal, view.newestRun ?? id)
  if (job === undefined || typeof answer !== 'string' || answer === 'full') return { answer }
  if (answer === 'delivered' || answer === 'early') {
    const writes: Write[] = [
      { do: 'addSignal', name: signalName(name), result, resultVersion },
      { do: 'log', event: 'resolved', detail: signalName(name) },
    ]
    return { answer, jobs: [{ id, writes }], audit: audited(act, 'operation.signal', `${id}/${name}`) }
  }
  const hasLeftCall = signal.isPayment === true && view.listed.some(({ cause }) => cause !== null && cause !== 'signal')
  const told = answer === 'ended' && hasLeftCall ? 'listed' : answer
  // The sender acts on an operator's outcome, so no undo may follow.
  if (job.isProvisional) return { answer: told, jobs: [{ id, writes: [{ do: 'makeFinal' }] }] }
  if (hasOutcome(job) || isKnownLate(job, name)) return { answer: told }
  return { answer: told, jobs: [{ id, writes: [{ do: 'addLateSignal', name }] }] }
}

function answerOf(job: JobView | undefined, { id, name, isPayment }: Signal, newestRun: string): Signalled {
  const end = stepOf(job, signalName(name))
  if (isPayment === true && hasWait(job, signalName(name)) && job !== undefined) {
    if (job.state === 'succeeded') return 'succeeded'
    if (job.state === 'rejected' || isSurelyRejecting(job)) return 'ended'
  }
  if (end !== undefined) return { result: end.result, resultVersion: end.resultVersion }
  const position = stepOf(job, name)?.position
  if (position === undefined && newestRun !== id) return { run: newestRun }
  if (job === undefined) return 'notFound'
  if (job.state === 'succeeded') return 'succeeded'
  // A compensation may still come to a wait of its own.
  const isOver =
    stepOf(job, REJECTION_STEP) === undefined
      ? isSurelyCancelled(job)
      : position !== undefined && position < REJECTION_POSITION
  if (isOver || job.state === 'rejected' || isKnownLate(job, name)) return 'ended'
  if (job.signals.count >= SIGNALS_MAX) return 'full'
  return position === undefined ? 'early' : 'delivered'
}

/** The sender refunds after `ended`, so no compensation may take a repeat of that signal. A full list stands for all names. */
function isKnownLate({ signals: { late } }: JobView, name: string): boolean {
  return late.includes(name) || late.length >= SIGNALS_MAX
}
