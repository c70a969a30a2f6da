/**
 * Story: findings and runs as text for the terminal.
 *
 * @module
 */

import { oneLine, printable } from '../../text/printable.ts'
import type { Advice, KnownWindows } from '../advice/advise.ts'
import { type DrillResult, drillToken } from '../drill.ts'
import type { WindowResult } from '../result.ts'
import type { RunEvent } from '../run/event.ts'
import type { RunResult } from '../run/execute.ts'
import { shownVerdict } from '../run/judge.ts'
import { adviceFor, type Exit, exits, type Finding } from './findings.ts'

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

const WIDTH = 60
const VERDICT_WIDTH = 'RESPONSE DIFFERS'.length
const PRINTED_LINES = 8
const LINE_CHARS = 200
const BY_CHANCE =
  '   Deliveries at once do not always overlap. To be sure, run the drill with --only "delivered twice".'

/** A window that was run again: its verdict, its steps, and what to fix. */
export function replayLines(window: WindowResult, known: KnownWindows): readonly string[] {
  const advice = [adviceFor(window, known) ?? [], exits({ windows: [window] })].flat()
  const byChance = window.passed && window.window.fault === 'at-once' ? [BY_CHANCE] : []
  const told = window.run === undefined ? [] : steps(window.run)
  return [headline(window), ...told, ...advice.flatMap(adviceLines), ...byChance]
}

function headline(window: WindowResult): string {
  const seconds = ((window.run?.tookMs ?? 0) / 1_000).toFixed(1)
  return `${window.passed ? 'ok  ' : 'FAIL'} ${oneLine(window.name).padEnd(WIDTH)} ${verdictText(window)}  ${seconds} s`
}

/** One finding: its most common window step by step, what to fix, and how to run it again. */
export function findingLines(finding: Finding, drill: Pick<DrillResult, 'path'>, folder: string): readonly string[] {
  const { window } = finding
  return [
    `${verdictText(window)}: ${oneLine(window.name)}`,
    ...(window.run === undefined ? [] : steps(window.run)),
    ...adviceLines(finding),
    againLine(drill, window, folder),
  ]
}

/** One way in which a process ended by itself, with its cure. */
export function exitLines(exit: Exit, drill: Pick<DrillResult, 'path'>, folder: string): readonly string[] {
  const count = exit.also.length + 1
  return [
    `NOTE: the process ended by itself in ${count} ${count === 1 ? 'window' : 'windows'}, such as: ${oneLine(exit.window.name)}`,
    ...adviceLines(exit),
    againLine(drill, exit.window, folder),
  ]
}

const adviceLines = ({ sentence, docs }: Advice): readonly string[] => [`   fix: ${sentence}`, `   guide: ${docs}`]

export const againLine = (drill: Pick<DrillResult, 'path'>, window: WindowResult, folder: string): string =>
  `   again: ${replayCommand(drill, window, folder)}`

export const replayCommand = (drill: Pick<DrillResult, 'path'>, window: WindowResult, folder: string): string =>
  `npx --no effectively-once drill replay ${drillToken(drill, window, folder)}`

/** Every window with its verdict and its token, one on each line. */
export function tokenLines(result: Pick<DrillResult, 'path' | 'windows'>, folder: string): readonly string[] {
  return result.windows.map(
    (window) => `${verdictText(window).padEnd(VERDICT_WIDTH)} ${drillToken(result, window, folder)}`,
  )
}

/** The run as numbered steps. */
export function steps({ events, ended, output }: RunResult): readonly string[] {
  const numbered = shortened(eventLines(events)).map((line, index) => `  ${String(index + 1).padStart(2)}. ${line}`)
  const reasons = new Set(
    ended
      .filter(({ reason }) => reason !== '')
      .map(({ reason }) => `      not finished: ${oneLine(reason, LINE_CHARS)}`),
  )
  const printed = printable(output).trim()
  const last = printed
    .split('\n')
    .slice(-PRINTED_LINES)
    .map((line) => `        ${line.slice(0, LINE_CHARS).trimEnd()}`)
  return [...numbered, ...reasons, ...(printed === '' ? [] : ['      printed:', ...last])]
}

/** The verdict, or the reason why it is missing. */
export function verdictText({ verdict, reached, window }: WindowResult): string {
  if (verdict === undefined) return 'NOT RUN'
  return reached ? shownVerdict(verdict, window.fault) : 'NOT REACHED'
}

/** Longest group of steps that is looked for as a repetition. */
const GROUP_MAX = 16

/** Prints consecutive repetitions only once. */
function shortened(lines: readonly string[]): readonly string[] {
  // Repetitions differ only in their position numbers.
  const alike = lines.map((line) => line.replaceAll(/\b(sql|amqp|redis|socket):\d+:/g, '$1:'))
  const out: string[] = []
  for (let at = 0; at < lines.length;) {
    let [size, times] = [1, 1]
    for (let length = 1; length <= GROUP_MAX && times === 1; length += 1) {
      const group = alike.slice(at, at + length).join('\n')
      let repeats = 1
      while (alike.slice(at + repeats * length, at + (repeats + 1) * length).join('\n') === group) repeats += 1
      if (repeats > 1) [size, times] = [length, repeats]
    }
    out.push(...lines.slice(at, at + size))
    if (times > 1)
      out.push(
        `(${size === 1 ? 'the same' : `the last ${size} steps`} ${times === 2 ? 'once' : `${times - 1} times`} more)`,
      )
    at += size * times
  }
  return out
}

/** The events of a run as lines of plain English. */
function eventLines(events: readonly RunEvent[]): readonly string[] {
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
