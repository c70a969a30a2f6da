/** Events of a run, written by hand. */
import type { Boundary } from '../../../tools/drill/run/boundary.ts'
import type { RunEvent } from '../../../tools/drill/run/event.ts'
import type { Fault } from '../../../tools/drill/run/window.ts'
import type { Answer } from '../../../tools/drill/wire/codec.ts'

/** A step, and its answer if it has one. */
export function step(actor: number, name: string, answer?: Partial<Answer>, service?: string): RunEvent[] {
  const [kind, label] = [name.slice(0, name.indexOf(':')) as Boundary['kind'], name.slice(name.indexOf(':') + 1)]
  const boundary: Boundary = { kind, label, nth: 1, position: 1, toldBefore: 0, connection: 1 }
  const asked: RunEvent = { actor, kind: 'step', text: name, boundary, service }
  if (answer === undefined) return [asked]
  boundary.answer = { text: label, failed: false, durable: false, inTransaction: false, ...answer }
  return [asked, { actor, kind: 'answer', text: boundary.answer.text, boundary, answers: asked }]
}

/** The events of a step, and a fault after the last of them. */
export function struck(events: readonly RunEvent[], fault: Fault): RunEvent[] {
  const { actor = 0, boundary, kind } = events.at(-1) ?? {}
  return [...events, { actor, kind: 'fault', text: fault, fault, boundary, side: kind === 'step' ? 'before' : 'after' }]
}

export const delivery = (actor: number, text = 'the job'): RunEvent => ({ actor, kind: 'delivery', text, delivery: 0 })

export const begin = (actor: number): RunEvent[] => step(actor, 'sql:BEGIN', { inTransaction: true })

export const insert = (actor: number, table = 'orders'): RunEvent[] =>
  step(actor, `sql:insert into ${table}`, { text: 'INSERT 0 1', inTransaction: true })

export const commit = (actor: number): RunEvent[] => step(actor, 'sql:COMMIT', { durable: true })
