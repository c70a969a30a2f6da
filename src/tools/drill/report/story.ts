/**
 * Story: a drill's result for the terminal. It shows the steps of the shortest run for each kind of failure.
 *
 * @module
 */

import { type DrillResult, drillToken } from '../drill.ts'
import type { WindowResult } from '../run/campaign.ts'
import type { RunResult } from '../run/execute.ts'
import type { Finding } from './findings.ts'

const WIDTH = 60

/** One line for each window that was run. */
export function progressLine(window: WindowResult): string {
  const seconds = ((window.run?.tookMs ?? 0) / 1_000).toFixed(1)
  return `${window.passed ? 'ok  ' : 'FAIL'} ${window.name.padEnd(WIDTH)} ${verdictText(window)}  ${seconds} s`
}

/** One finding: its everyday window step by step, what to fix, and how to run it again. */
export function findingLines(
  { verdict, window, also, sentence, docs }: Finding,
  drill: Pick<DrillResult, 'path'>,
  folder: string,
): readonly string[] {
  return [
    `${verdict}: ${window.name}`,
    ...(window.run === undefined ? [] : steps(window.run)),
    `   fix: ${sentence}`,
    `   guide: ${docs}`,
    `   again: npx --no effectively-once drill replay ${drillToken(drill, window, folder)}`,
    ...(also.length === 0 ? [] : [`   also: ${also.map(({ name }) => name).join(', ')}`]),
  ]
}

/** The run as numbered steps. */
export function steps({ events, ended, output }: RunResult): readonly string[] {
  const lines: string[] = []
  for (const [index, { actor, text, answers }] of events.entries()) {
    const who = actor === 0 ? '' : `process ${actor}: `
    if (answers === undefined) lines.push(`${who}${text}`)
    // An immediate answer goes on the line of its step.
    else if (answers === events[index - 1]) lines[lines.length - 1] += ` -> ${text}`
    else lines.push(`${who}${answers.text} is answered: ${text}`)
  }
  const numbered = shortened(lines).map((line, index) => `  ${String(index + 1).padStart(2)}. ${line}`)
  const reasons = ended.filter(({ reason }) => reason !== '').map(({ reason }) => `      not finished: ${reason}`)
  const printed =
    output.trim() === ''
      ? []
      : [
          '      printed:',
          ...output
            .trim()
            .split('\n')
            .slice(-8)
            .map((line) => `        ${line}`),
        ]
  return [...numbered, ...reasons, ...printed]
}

/** The verdict, or the reason why it is missing. */
export function verdictText({ verdict, reached }: WindowResult): string {
  if (verdict === undefined) return 'NOT RUN'
  return reached ? verdict : 'NOT REACHED'
}

/** Longest group of steps that is looked for as a repetition. */
const GROUP_MAX = 16

/** Prints consecutive repetitions only once. */
function shortened(lines: readonly string[]): readonly string[] {
  // Repetitions differ only in their position numbers.
  const alike = lines.map((line) => line.replaceAll(/\b(sql|amqp):\d+:/g, '$1:'))
  const out: string[] = []
  for (let at = 0; at < lines.length; ) {
    let [size, times] = [1, 1]
    for (let length = 1; length <= GROUP_MAX && times === 1; length += 1) {
      const group = alike.slice(at, at + length).join('\n')
      let repeats = 1
      while (alike.slice(at + repeats * length, at + (repeats + 1) * length).join('\n') === group) repeats += 1
      if (repeats > 1) [size, times] = [length, repeats]
    }
    out.push(...lines.slice(at, at + size))
    if (times > 1)
      out.push(size === 1 ? `(the same ${times - 1} times more)` : `(the last ${size} steps ${times - 1} times more)`)
    at += size * times
  }
  return out
}
