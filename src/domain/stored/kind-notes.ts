/**
 * Kind notes: facts about the code of a kind, which its workers store for processes and replays that cannot see them.
 *
 * @module
 */

import type { KindControls } from '../../contracts/store/job/limits.ts'
import { controlName } from '../claim/limits.ts'

type Controls = Pick<KindControls, 'note' | 'notes'>
type Kind = string | null | undefined

const FINAL = 'final'
const PAYMENT = 'payment '

/** Jobs of the kind, or jobs below them, take final steps. */
export function noteFinalSteps(controls: Controls, kind: Kind): Promise<void> {
  return controls.note(nameOf(kind), FINAL)
}

export async function hasFinalSteps(controls: Controls, kind: Kind): Promise<boolean> {
  return (await controls.notes(nameOf(kind))).includes(FINAL)
}

/** `whenUnused` declares these signals to be payments. */
export async function notePaymentSignals(controls: Controls, kind: Kind, signals: Iterable<string>): Promise<void> {
  for (const signal of signals) await controls.note(nameOf(kind), PAYMENT + signal)
}

export async function paymentSignalsOf(controls: Controls, kind: Kind): Promise<string[]> {
  const notes = await controls.notes(nameOf(kind))
  return notes.flatMap((note) => (note.startsWith(PAYMENT) ? note.slice(PAYMENT.length) : []))
}

/** Routes and `once.run` have no kind, so they share a name. No defined kind has a colon. */
function nameOf(kind: Kind): string {
  return typeof kind === 'string' ? controlName(kind) : 'requests:'
}
