/**
 * Lines: the result of a drill for the output of a test runner, with one line for each failing window.
 *
 * @module
 */

import { adviceFor, findings } from '../report/findings.ts'
import { replayCommand, verdictText } from '../report/story.ts'
import { incompleteText } from '../report/summary.ts'
import { type DrillResult, isFailure, type WindowResult } from '../result.ts'

const NOT_REACHED = 'The handler did not take this step again, so the fault was not tested.'
const GUIDE = 'effectively-once/docs/operate/drills.md'

/** For a drill that has not passed. The most common case of each cause comes first. */
export function failureText(result: DrillResult): string {
  const { name, windows, error } = result
  const found = findings(result)
  const failing = new Set([...found.flatMap(({ window, also }) => [window, ...also]), ...windows.filter(isFailure)])
  const chosen = windows.filter(({ leftOut }) => !leftOut).length
  const unfinished = result.endedEarly === undefined ? undefined : incompleteText(result)
  return [
    `drill ${name}: ${failing.size} of ${chosen} windows failed${unfinished === undefined ? '' : `. ${unfinished}`}`,
    ...[...failing].map((window) => windowLine(window, result)),
    ...(error === undefined ? [] : [`error: ${error}`]),
    ...new Set(found.map(({ docs }) => `guide: ${docs}`)),
  ].join('\n')
}

function windowLine(window: WindowResult, result: DrillResult): string {
  const sentence = adviceFor(window, result)?.sentence ?? NOT_REACHED
  return `${verdictText(window)}: ${window.name}. ${sentence} ${again(window, result)}`
}

/** For a drill whose test has ended, or whose signal has aborted. */
export function interruptedText(result: DrillResult): string {
  const hint = `If its test timed out, give the test a few minutes: ${GUIDE}#time-outs`
  return `${failureText({ ...result, endedEarly: 'interrupted' })}\n${hint}`
}

/** Undefined unless a process of the handler ended by itself in a window that passed. */
export function deathText(result: DrillResult): string | undefined {
  const [first, ...others] = result.windows.filter(({ passed, run }) => passed && (run?.deaths.length ?? 0) > 0)
  if (first === undefined) return undefined
  const where = `${first.name}${others.length === 0 ? '' : `, and ${others.length} more`}`
  const cause = first.run?.deaths[0]?.cause ?? ''
  return `drill ${result.name}: a process ended by itself (${where}): ${cause}. ${again(first, result)}`
}

const again = (window: WindowResult, result: DrillResult): string =>
  `Again: ${replayCommand(result, window, process.cwd())}`
