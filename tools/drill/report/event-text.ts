/**
 * Event text: the events of a run as lines of plain English.
 *
 * @module
 */

import { oneLine } from '../printable.ts'
import type { RunEvent } from '../run/event.ts'

const TEXT_CHARS = 200
const SQL_STATES: Readonly<Record<string, string>> = {
  '23505': 'unique violation',
  '23503': 'foreign key violation',
  '25P02': 'the transaction is aborted',
  '40001': 'serialization failure',
  '40P01': 'deadlock',
  '55P03': 'lock not available',
  '57014': 'canceled',
}

export function eventLines(events: readonly RunEvent[]): readonly string[] {
  const lines: string[] = []
  /** The lines of the steps that one process has sent since anything else happened. */
  const recent = new Map<RunEvent, number>()
  for (const [index, event] of events.entries()) {
    const { actor, kind, answers } = event
    const who = actor === 0 ? '' : `process ${actor}: `
    const text = oneLine(event.text, TEXT_CHARS)
    if ((answers ?? event).kind !== 'step' || events[index - 1]?.actor !== actor) recent.clear()
    if (kind === 'step') recent.set(event, lines.length)
    const line = answers === undefined ? undefined : recent.get(answers)
    if (answers === undefined) lines.push(`${who}${text}${kind === 'delivery' && isJob(event) ? ' starts' : ''}`)
    else if (answers.kind === 'delivery') lines.push(`${who}${answerToSender(event, answers, text)}`)
    else if (line !== undefined) lines[line] += ` -> ${answerToStep(event, text)}`
    else if (text === 'sent') lines.push(`${who}sends ${oneLine(answers.text)} now`)
    else lines.push(`${who}gets the answer to ${oneLine(answers.text)} -> ${answerToStep(event, text)}`)
  }
  return lines
}

const isJob = ({ text }: RunEvent): boolean => text === 'the job'

function answerToSender({ outcome }: RunEvent, delivery: RunEvent, text: string): string {
  if (isJob(delivery)) return outcome === 'done' ? 'the job is done' : `the job fails: ${text}`
  if (/^\d{3}\b/.test(text)) return `answers ${text}`
  return text === 'no answer' ? 'gives no answer' : `gives no answer (${text})`
}

function answerToStep({ boundary }: RunEvent, text: string): string {
  if (boundary?.kind !== 'sql' || boundary.answer?.failed !== true || !/^[\dA-Z]{5}$/.test(text)) return text
  const meaning = SQL_STATES[text]
  return meaning === undefined ? `error ${text}` : `error ${text} (${meaning})`
}
