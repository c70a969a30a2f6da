/**
 * Status meaning: what 202 and 409 mean to the senders of one handler. Either may say "in progress" or "done", and only the
 * answer to a plain repeat shows which. The probe decides in the same way.
 *
 * A run begins with the usual reading, because most runs never get such an answer.
 *
 * @module
 */

import { type Attempt, shortened } from './attempt.ts'
import type { Baseline } from './baseline.ts'
import type { RunEvent } from './event.ts'
import { type Ended, statusAndBody } from './judge.ts'
import { type Fault, raisesError } from './window.ts'

/** How the senders of a run depart from the usual reading, in which 202 is final and 409 asks for a retry. */
export interface Reading {
  /** The deliveries whose senders ask again after a 202. */
  readonly waiting: readonly number[]
  /** The 409s that senders take for "done already". */
  readonly finalConflicts: readonly string[]
}

interface Seen {
  readonly fault: Fault
  readonly ended: readonly Ended[]
  readonly events: readonly RunEvent[]
  readonly baseline: Baseline
  readonly sameAnswers: boolean
}

const hasStatus = (answer: string | undefined, status: number): boolean => statusAndBody(answer)[0] === status

/**
 * Another reading under which a run that has passed must pass too, if there is one.
 *
 * @param plainRepeats - The ends of the deliveries in "delivered again". Called only if the run leaves a doubt.
 */
export async function otherReading(
  { fault, ended, events, baseline, sameAnswers }: Seen,
  plainRepeats: () => Promise<readonly Ended[]>,
): Promise<Reading | undefined> {
  const accepted = ended
    .filter(({ delivery, answer }) => hasStatus(answer, 202) && !hasStatus(baseline.end(delivery)?.answer, 202))
    .map(({ delivery }) => delivery)
  const struckAt = events.findIndex(({ kind, boundary }) => kind === 'fault' && boundary !== undefined)
  const firstAnswer = events.find(({ outcome }, at) => struckAt >= 0 && at > struckAt && outcome !== undefined)
  const mayWait = sameAnswers && accepted.length > 0
  const mayStop = raisesError(fault) && firstAnswer?.outcome === 'again' && hasStatus(firstAnswer.text, 409)
  if (!mayWait && !mayStop) return undefined

  const repeats = await plainRepeats()
  const isUsual = (delivery: number) => repeats.some((one) => one.delivery === delivery && hasStatus(one.answer, 202))
  const waiting = mayWait ? accepted.filter((delivery) => !isUsual(delivery)) : []
  const finalConflicts = repeats.flatMap(({ kind, answer = '' }) =>
    mayStop && kind === 'refused' && shortened(answer) === firstAnswer.text ? answer : [],
  )
  return waiting.length + finalConflicts.length > 0 ? { waiting, finalConflicts } : undefined
}

/** An attempt as the sender of this delivery takes it. */
export function readAs({ waiting, finalConflicts }: Reading, delivery: number, attempt: Attempt): Attempt {
  if (attempt.kind === 'done' && hasStatus(attempt.answer, 202) && waiting.includes(delivery)) {
    return { kind: 'again', reason: shortened(attempt.answer) }
  }
  const conflict = attempt.kind === 'again' ? attempt.conflict : undefined
  return conflict !== undefined && finalConflicts.includes(conflict) ? { kind: 'refused', answer: conflict } : attempt
}
