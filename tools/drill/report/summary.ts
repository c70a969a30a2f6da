/**
 * Summary: the outcome of a drill in a word, in a sentence and in figures. All reports take them from here.
 *
 * @module
 */

import { type DrillResult, type EndedEarly, isFailure } from '../result.ts'

/** Only 'passed' means that every window of the handler was run. */
export type Outcome = 'passed' | 'chosen windows passed' | 'failed' | 'unfinished' | 'error'

/** The times that a drill keeps on two idle processors, milliseconds. They never change an outcome. */
const FIRST_VERDICT_MS = 30_000
const WINDOW_MS = 9_000

export function outcomeOf({ passed, complete, endedEarly, windows }: DrillResult): Outcome {
  if (endedEarly === 'error') return 'error'
  if (windows.some(isFailure)) return 'failed'
  if (!passed) return 'unfinished'
  return complete ? 'passed' : 'chosen windows passed'
}

const ENDS: Readonly<Record<EndedEarly, string>> = {
  running: 'the drill is still running, or was killed',
  interrupted: 'the drill was interrupted',
  bail: '--bail ended the drill at the first failure',
  budget: 'the time of --budget was used up',
  'time limit': 'the 30 seconds of --quick were used up; --budget gives it more time',
  error: 'an error ended the drill',
}

/** Why a window that was chosen has no verdict. Undefined if all have one. */
export const whyEnded = ({ endedEarly }: DrillResult): string | undefined =>
  endedEarly === undefined ? undefined : ENDS[endedEarly]

/** Why the window has the status 'not run'. */
export function whyNotRun(result: DrillResult, { leftOut, error }: DrillResult['windows'][number]): string {
  if (error !== undefined) return 'an error ended its run'
  return leftOut ? `not chosen by --${result.chosenBy ?? 'only'}` : (whyEnded(result) ?? '')
}

/** One sentence about a drill that is not complete. */
export function incompleteText(result: DrillResult): string | undefined {
  const { complete, chosenBy, windows } = result
  if (complete) return undefined
  const reason =
    whyEnded(result) ??
    (windows.some(({ name, status }) => name === 'no fault' && status === 'failed')
      ? 'the handler fails without any fault, so none was injected'
      : `--${chosenBy ?? 'only'} left out ${windows.filter(({ leftOut }) => leftOut).length} of ${windows.length} windows`)
  return `Not complete: ${reason}.`
}

/**
 * `drill orders: 12 windows found, 7 run, 9 reached, 0 failed, 3 not run; first verdict 2.1 s (limit 30 s), 14.0 s in all
 * (limit 90 s)`.
 */
export function lastLine(result: DrillResult): string {
  const { name, windows, run, firstVerdictMs, tookMs, chosenBy } = result
  const reached = windows.filter((window) => window.reached).length
  const notRun = windows.filter(({ status }) => status === 'not run').length
  const timed = (ms: number, words: string, limitMs: number): string =>
    `${(ms / 1_000).toFixed(1)} s${words} (limit ${limitMs / 1_000} s)`
  return (
    `drill ${name}: ${windows.length} windows found, ${run} run, ${reached} reached, ` +
    `${windows.filter(isFailure).length} failed${notRun === 0 ? '' : `, ${notRun} not run`}; ` +
    (run === 0 ? '' : `first verdict ${timed(firstVerdictMs, '', FIRST_VERDICT_MS)}, `) +
    timed(tookMs, ' in all', chosenBy === 'quick' ? FIRST_VERDICT_MS : longestMs(result))
  )
}

/** Whether the drill took longer than the limits of its last line. */
export const wasSlow = (result: DrillResult): boolean =>
  result.firstVerdictMs > FIRST_VERDICT_MS || result.tookMs > longestMs(result)

/** Handlers with more than ten windows may take longer in proportion. */
const longestMs = ({ run }: DrillResult): number => WINDOW_MS * Math.max(10, run)
